/**
 * One client of a history: does one thing at a time and records it. The time of a call is taken
 * before its first byte is sent, that of a return after its response was read.
 */
import type { Random } from '@ringledger/base'
import {
  CHANGES,
  type Line,
  nowNs,
  type OperationLine,
  type OperationName,
  type Outcome,
} from './history.ts'
import type { NodeResponse } from './line-link.ts'

export interface Operation {
  readonly object: string
  readonly op: OperationName
  readonly value?: number
  readonly expected?: number
  readonly position?: number
  readonly count?: number
  readonly linear?: boolean
}

/**
 * Asks one node. The response has `outcome` and the fields of a history's line, and `leader` where
 * it tells which node carried the operation out.
 */
export type Perform = (
  nodeId: string,
  operation: Operation,
  limitMs: number,
) => Promise<NodeResponse>

export interface ActorOptions {
  readonly number: number
  readonly nodeIds: readonly string[]
  readonly random: Random
  readonly perform: Perform
  readonly say: (line: Line) => void
  /** Shared by all actors. */
  readonly belief: Belief
}

/** The node that last did what only a leader does; undefined if it has rejected a request since. */
export interface Belief {
  leader: string | undefined
}

const PATIENT_LIMIT_MS = 3500
const LIMIT_MS = 600
/** The share of operations, of ten, that go to the node that seems to lead. */
const TO_LEADER = 0.65
/** Reads that only a leader can serve, except those of keys. */
const LED: ReadonlySet<OperationName> = new Set(['read', 'last', 'all'])
const RESPONSE_FIELDS = [
  'position',
  'length',
  'result',
  'applied',
  'values',
  'index',
  'term',
] as const

export class Actor {
  readonly #options: ActorOptions

  constructor(options: ActorOptions) {
    this.#options = options
  }

  get random(): Random {
    return this.#options.random
  }

  /**
   * Chooses a node: mostly the one that leads, but often enough one that may still think it does.
   */
  someNode(): string {
    const { random, nodeIds, belief } = this.#options
    if (belief.leader !== undefined && random() < TO_LEADER) return belief.leader
    return oneOf(nodeIds, random)
  }

  async do(operation: Operation, nodeId: string = this.someNode()): Promise<OperationLine> {
    const { number, perform, say, belief } = this.#options
    // A third of the clients waits for the responses of nodes that were stopped: those are the
    // stale ones.
    const limitMs = number % 3 === 0 ? PATIENT_LIMIT_MS : LIMIT_MS
    const call = nowNs()
    const response = await perform(nodeId, operation, limitMs)
    const { count: _, ...asked } = operation
    const outcome = response.outcome as Outcome
    const line: OperationLine = {
      kind: 'op',
      client: number,
      // A follower may have handed the operation on.
      node: response.leader ?? nodeId,
      ...asked,
      ...(outcome === 'ok' ? fieldsOf(response) : {}),
      outcome,
      call,
      return: nowNs(),
    }
    // Reads that got no response or were rejected prove nothing.
    const changes = CHANGES.has(operation.op)
    if (changes || outcome === 'ok') say(line)
    const isLed = LED.has(operation.op) && !operation.object.startsWith('key/')
    if (outcome === 'ok' && (changes || isLed || operation.linear === true)) {
      this.#believe(line.node)
    } else if (outcome === 'failed' && belief.leader === nodeId) belief.leader = undefined
    return line
  }

  #believe(nodeId: string): void {
    const { belief, say } = this.#options
    if (belief.leader === nodeId) return
    belief.leader = nodeId
    say({ kind: 'leader', node: nodeId })
  }
}

function fieldsOf(response: NodeResponse): Partial<OperationLine> {
  const known = RESPONSE_FIELDS.filter((name) => response[name] !== undefined)
  return Object.fromEntries(known.map((name) => [name, response[name]]))
}

export function oneOf<Value>(values: readonly Value[], random: Random): Value {
  const value = values[Math.floor(random() * values.length)]
  if (value === undefined) throw new Error('nothing to choose from')
  return value
}
