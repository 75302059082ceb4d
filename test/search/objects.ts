/**
 * Copies and fingerprints object graphs without knowing their classes, so that a new field of the
 * core is part of the state without a change here. Invariant: plain objects are frozen and shared
 * between copies, so a write to one that is not listed in `MUTABLE` throws.
 */

/** Fields with a plain object that is changed in place. */
const MUTABLE = new Set(['effects', 'output', 'lastAcknowledgement', 'transfer'])
/** Constants, diagnostics, and fields that are computed from the membership configuration. */
const IGNORED = new Set(
  'config output effects reason campaignReason scratch peers peerIds voters'.split(' '),
)
const isRound = (key: string): boolean => key.endsWith('round') || key.endsWith('Round')

/** Gives equal keys the same number, counting from 0. */
export class Numbering<Key = string> {
  readonly #numbers = new Map<Key, number>()

  of(key: Key): number {
    const known = this.#numbers.get(key)
    if (known !== undefined) return known
    this.#numbers.set(key, this.#numbers.size)
    return this.#numbers.size - 1
  }
}

/** 64 bits in two words. */
export function mix(hash: Int32Array, word: number): void {
  const low = Math.imul(hash[0] ^ word, 0x85ebca6b)
  const high = Math.imul(hash[1] + word, 0xc2b2ae35)
  hash[0] = (low ^ (low >>> 15)) + high
  hash[1] = high ^ (high >>> 13) ^ hash[0]
}

/** A state with its round numbers taken out: only their order matters. */
export interface Fingerprint {
  /** Equal for states that differ in nothing but their rounds. */
  readonly shape: number
  readonly rounds: readonly number[]
}

interface Walk {
  readonly hash: Int32Array
  readonly rounds: number[]
}

interface ClassCode {
  copy(value: object, copies: Map<object, object>): object
  walk(value: object, walk: Walk): void
}

/** Ends a list in a hash. Atoms are above it, and shared objects below. */
const END = -1
const classes = new Map<unknown, ClassCode>()
const atoms = new Numbering<unknown>()
const shapes = new Numbering()
const shared = new WeakMap<object, Fingerprint>()

/** Generated per class, because a loop over field names takes several times as long. */
function codeOf(value: object): ClassCode {
  const known = classes.get(value.constructor)
  if (known !== undefined) return known
  const keys = Object.keys(value)
  const copies = keys.map((key) => {
    return `this.${key} = ${MUTABLE.has(key) ? 'copyFields' : 'copyOf'}(from.${key}, copies)`
  })
  const walks = keys
    .filter((key) => !IGNORED.has(key))
    .map((key) => {
      const name = isRound(key) ? 'addRound' : MUTABLE.has(key) ? 'addFields' : 'add'
      return `${name}(from.${key}, walk)`
    })
  const source = `function Copy(from, copies) { ${copies.join('\n')} }
    Copy.prototype = prototype
    function walk(from, walk) { ${walks.join('\n')} }
    return { copy: (from, copies) => new Copy(from, copies), walk }`
  const prototype = Object.getPrototypeOf(value)
  const scope = { prototype, copyOf, copyFields, add, addFields, addRound }
  const code = new Function(...Object.keys(scope), source)(...Object.values(scope))
  classes.set(value.constructor, code)
  return code
}

function copyFields(value: object | null): object | null {
  if (value === null) return null
  const copy = { ...value }
  for (const key in copy) if (Array.isArray(copy[key])) copy[key] = [...copy[key]]
  return copy
}

export function copyOf<Value>(value: Value, copies = new Map<object, object>()): Value {
  if (typeof value !== 'object' || value === null || value.constructor === Object) return value
  if (Array.isArray(value)) return value.map((item) => copyOf(item, copies)) as Value
  // Scratch space, which every use overwrites.
  if (value instanceof Float64Array) return value
  if (value instanceof Set) return new Set(value) as Value
  if (value instanceof Map) {
    const map = new Map()
    for (const [key, item] of value) map.set(key, copyOf(item, copies))
    return map as Value
  }
  if (!copies.has(value)) copies.set(value, codeOf(value).copy(value, copies))
  return copies.get(value) as Value
}

function addRound(round: number, walk: Walk): void {
  if (round > 0) walk.rounds.push(round)
  mix(walk.hash, Math.min(round, 1))
}

function addFields(value: object | null, walk: Walk): void {
  for (const key in value) {
    if (key === 'reason') continue
    add(key, walk)
    if (isRound(key)) addRound(value[key], walk)
    else add(value[key], walk)
  }
  mix(walk.hash, END)
}

function addShared(value: object, walk: Walk): void {
  let known = shared.get(value)
  if (known === undefined) {
    known = walkWith(addFields, Object.freeze(value))
    shared.set(value, known)
  }
  mix(walk.hash, END - 1 - known.shape)
  for (const round of known.rounds) walk.rounds.push(round)
}

function add(value: unknown, walk: Walk): void {
  if (typeof value !== 'object' || value === null) mix(walk.hash, atoms.of(value))
  else if (value.constructor === Object) addShared(value, walk)
  else if (value instanceof Set) add([...value].sort(), walk)
  else if (value instanceof Map) {
    for (const key of [...value.keys()].sort()) add([key, value.get(key)], walk)
    mix(walk.hash, END)
  } else if (Array.isArray(value)) {
    mix(walk.hash, atoms.of(Array))
    for (const item of value) add(item, walk)
    mix(walk.hash, END)
  } else codeOf(value).walk(value, walk)
}

function walkWith<Value>(visit: (value: Value, walk: Walk) => void, value: Value): Fingerprint {
  const walk = { hash: Int32Array.of(1, 1), rounds: [] }
  visit(value, walk)
  return { shape: shapes.of(`${walk.hash[0]} ${walk.hash[1]}`), rounds: walk.rounds }
}

export function fingerprintOf(value: unknown): Fingerprint {
  return walkWith(add, value)
}
