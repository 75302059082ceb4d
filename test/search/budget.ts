/**
 * How many events of each kind a history may still have: four bits per kind in the first words of a
 * state. The top bit of each field stays clear, so that all fields are compared in one subtraction.
 */
export const KINDS = [
  'timeout',
  'heartbeat',
  'append',
  'read',
  'change',
  'transfer',
  'trim',
  'cut',
  'restart',
  'wipe',
  'backup',
  'restore',
  'pause',
  'hold',
  'stall',
  'race',
] as const
export type Kind = (typeof KINDS)[number]
export type Budget = Partial<Record<Kind, number>>

export const BUDGET_WORDS = 2
/** A budget that is never used up. */
export const ANY = 7
export const RACE: number = KINDS.indexOf('race')
const TOP_BITS = 0x88888888 | 0

export function setBudget(state: Int32Array, budget: Budget): void {
  state.fill(0, 0, BUDGET_WORDS)
  for (const [kind, name] of KINDS.entries()) {
    const count = budget[name] ?? 0
    if (count > ANY) throw new RangeError(`the budget of ${name} is above ${ANY}`)
    state[kind >> 3] |= count << (4 * (kind & 7))
  }
}

export function left(state: Int32Array, kind: number): number {
  return (state[kind >> 3] >>> (4 * (kind & 7))) & 7
}

export function spend(state: Int32Array, kind: number): void {
  if (left(state, kind) !== ANY) state[kind >> 3] -= 1 << (4 * (kind & 7))
}

/** Whether the state at `at` of `records` has at least as much of every kind as `state`. */
export function covers(records: Int32Array, at: number, state: Int32Array): boolean {
  const first = (records[at] | TOP_BITS) - state[0]
  const second = (records[at + 1] | TOP_BITS) - state[1]
  return (first & second & TOP_BITS) === TOP_BITS
}

export function describeBudget(budget: Budget): string {
  const kinds = KINDS.filter((name) => budget[name] !== undefined)
  return kinds.map((name) => `${name} ${budget[name] === ANY ? 'any' : budget[name]}`).join(', ')
}
