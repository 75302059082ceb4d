/**
 * Replicas, the TCP connections between them and the observer, as one array of small numbers.
 * Invariants: each direction of a connection delivers in order, and a pair connects again only
 * after both ends have seen the close, so nothing crosses from one connection to the next.
 */
import { BUDGET_WORDS } from './budget.ts'
import { Observer, Violation } from './invariants.ts'
import { mix, Numbering } from './objects.ts'
import type { Input, Replica, Replicas } from './replicas.ts'

/** Words of the state. The first four are bit sets, by replica or by `channel`. */
export const Word = {
  open: BUDGET_WORDS,
  held: BUDGET_WORDS + 1,
  paused: BUDGET_WORDS + 2,
  stalled: BUDGET_WORDS + 3,
  history: BUDGET_WORDS + 4,
  replicas: BUDGET_WORDS + 5,
} as const

/** What is in flight in one direction of a connection. */
interface Queue {
  readonly inputs: readonly Input[]
  readonly shape: number
  readonly rounds: readonly number[]
  readonly longer: Map<Input, number>
  rest: number | undefined
}

const EMPTY = 0
const MAX_STEPS_TO_SETTLE = 10_000

export class World {
  readonly replicas: Replicas
  readonly ids: readonly string[]
  readonly state: Int32Array
  readonly observer = new Observer()
  /** Outcomes that have occurred, such as `election`. */
  readonly reached = new Set<string>()
  steps = 0
  trace: ((before: Replica, input: Input, after: Replica) => void) | undefined
  readonly #queuesAt: number
  readonly #queues: Queue[] = []
  readonly #queueNumbers = new Numbering()
  readonly #queueShapes = new Numbering()
  /** By replica: what its peer gets when their connection has closed. */
  readonly #closes: readonly Input[]
  readonly #hash = new Int32Array(2)
  readonly #rounds: number[] = []
  readonly #distinctRounds: number[] = []

  constructor(replicas: Replicas, start: readonly Replica[]) {
    this.replicas = replicas
    this.ids = start.map(({ view }) => view.id)
    this.#queuesAt = Word.replicas + start.length
    this.state = new Int32Array(this.#queuesAt + start.length ** 2)
    for (const [at, replica] of start.entries()) this.replace(at, replica)
    this.#closes = this.ids.map((id) =>
      replicas.input(`lost ${id}`, (driver) => driver.step({ type: 'peerDisconnected', id })),
    )
    this.#queueOf([])
  }

  replica(at: number): Replica {
    return this.replicas.all[this.state[Word.replicas + at]]
  }

  replace(at: number, { number }: Replica): void {
    this.state[Word.replicas + at] = number
  }

  channel(from: number, to: number): number {
    return from * this.ids.length + to
  }

  has(word: number, bit: number): boolean {
    return (this.state[word] & (1 << bit)) !== 0
  }

  set(word: number, bit: number, isSet: boolean): void {
    this.state[word] = isSet ? this.state[word] | (1 << bit) : this.state[word] & ~(1 << bit)
  }

  isEmpty(from: number, to: number): boolean {
    return this.state[this.#queuesAt + this.channel(from, to)] === EMPTY
  }

  /** Gives a replica one input, and checks the invariants. @throws Violation */
  give(at: number, input: Input): void {
    const before = this.replica(at)
    const { next, sent, closes, reached, violation } = this.replicas.after(before, input)
    this.steps++
    this.trace?.(before, input, next)
    if (violation !== undefined) throw new Violation(violation)
    this.replace(at, next)
    for (const name of reached) this.reached.add(name)
    for (const { to, input } of sent) {
      if (this.has(Word.open, this.channel(at, to))) this.#push(at, to, input)
    }
    for (const other of closes) {
      this.close(at, other, false)
      this.close(other, at, true)
    }
    if (next.view === before.view) return
    if (input.text === 'trim' && next.driver.state.config.isWitness) this.#checkTrim(next)
    const history = this.observer.observe(this.state[Word.history], next.view)
    if (history === this.state[Word.history]) return
    this.state[Word.history] = history
    for (let other = 0; other < this.ids.length; other++) {
      this.observer.observe(history, this.replica(other).view)
    }
  }

  /** Only a data replica that has lost its disk may lack what a witness deletes. */
  #checkTrim({ view }: Replica): void {
    this.reached.add('witness trim')
    for (const { id, votes, witness } of view.list.members) {
      const { disk, diskCount } = this.replica(this.ids.indexOf(id)).driver
      if (!votes || witness || diskCount > 1) continue
      if (disk.first.index + disk.entries.length >= view.firstIndex) continue
      throw new Violation(`witnesses keep entries: ${view.id} deletes one that ${id} lacks`)
    }
  }

  /** `from` sends nothing more. `to` sees the close after what is in flight, unless that is lost. */
  close(from: number, to: number, isLost: boolean): void {
    const channel = this.channel(from, to)
    const wasOpen = this.has(Word.open, channel)
    this.set(Word.open, channel, false)
    if (!wasOpen) return
    if (isLost) this.clear(from, to)
    this.#push(from, to, this.#closes[from])
  }

  clear(from: number, to: number): void {
    this.state[this.#queuesAt + this.channel(from, to)] = EMPTY
    this.set(Word.held, this.channel(from, to), false)
  }

  canSync(at: number): boolean {
    return this.replica(at).hasWork && !this.has(Word.stalled, at) && !this.has(Word.paused, at)
  }

  canDeliver(from: number, to: number): boolean {
    if (this.isEmpty(from, to) || this.has(Word.paused, to)) return false
    return !this.has(Word.held, this.channel(from, to))
  }

  deliver(from: number, to: number): void {
    const at = this.#queuesAt + this.channel(from, to)
    const queue = this.#queues[this.state[at]]
    queue.rest ??= this.#queueOf(queue.inputs.slice(1))
    this.state[at] = queue.rest
    this.give(to, queue.inputs[0])
  }

  isBusy(): boolean {
    return this.step(false)
  }

  /** The next step of the default order: disks first, then connections, lowest replica first. */
  step(isTaken = true): boolean {
    const count = this.ids.length
    for (let at = 0; at < count; at++) {
      if (!this.canSync(at)) continue
      if (isTaken) this.give(at, this.replicas.sync)
      return true
    }
    for (let from = 0; from < count; from++) {
      for (let to = 0; to < count; to++) {
        if (!this.canDeliver(from, to)) continue
        if (isTaken) this.deliver(from, to)
        return true
      }
    }
    return false
  }

  settle(): void {
    for (let steps = 0; this.step(); steps++) {
      if (steps === MAX_STEPS_TO_SETTLE) throw new Violation('replicas exchange messages for ever')
    }
  }

  /** Of everything but the budgets, with each round number replaced by its rank. */
  hash(): Int32Array {
    const { state } = this
    const rounds = this.#rounds
    const distinct = this.#distinctRounds
    rounds.length = 0
    distinct.length = 0
    this.#hash.fill(1)
    for (let at = BUDGET_WORDS; at < Word.replicas; at++) mix(this.#hash, state[at])
    for (let at = Word.replicas; at < state.length; at++) {
      const part = at < this.#queuesAt ? this.replicas.all[state[at]] : this.#queues[state[at]]
      mix(this.#hash, part.shape)
      for (const round of part.rounds) {
        rounds.push(round)
        if (!distinct.includes(round)) distinct.push(round)
      }
    }
    for (const round of rounds) {
      let rank = 0
      for (const other of distinct) if (other < round) rank++
      mix(this.#hash, rank)
    }
    return this.#hash
  }

  #push(from: number, to: number, input: Input): void {
    const at = this.#queuesAt + this.channel(from, to)
    const queue = this.#queues[this.state[at]]
    let longer = queue.longer.get(input)
    if (longer === undefined) {
      longer = this.#queueOf([...queue.inputs, input])
      queue.longer.set(input, longer)
    }
    this.state[at] = longer
  }

  #queueOf(inputs: readonly Input[]): number {
    const number = this.#queueNumbers.of(inputs.map((input) => input.number).join())
    this.#queues[number] ??= {
      inputs,
      shape: this.#queueShapes.of(inputs.map(({ shape }) => shape).join()),
      rounds: inputs.flatMap(({ rounds }) => rounds),
      longer: new Map(),
      rest: undefined,
    }
    return number
  }
}
