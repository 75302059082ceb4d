/**
 * Small disks, which the log and other programs fill. It sees of a replica what `df` and `ls` show.
 * That decides whether the log has shrunk and what was reached, and never what a consumer is owed.
 */
import type { SimNode } from '../../broker/node.ts'
import type { Broker, Cluster } from '../cluster.ts'
import { SEGMENT_BYTES } from '../setup.ts'
import { reached } from '../suspects.ts'
import { Situation } from './situations.ts'

export const CAPACITY_SEGMENTS = 48
const FULL_RATIO = 0.9

export class Disks {
  readonly #nodes: readonly SimNode[]
  /** The usage to which another program has filled a disk. */
  readonly #filled = new Map<SimNode, number>()
  readonly #fullFollowers = new Set<SimNode>()

  constructor({ brokers }: Cluster) {
    this.#nodes = brokers.flatMap(({ nodes }) => nodes)
    for (const node of this.#nodes) {
      node.disk.usedRatio = () => {
        return Math.max(this.#filled.get(node) ?? 0, segmentsOf(node).length / CAPACITY_SEGMENTS)
      }
    }
  }

  get mostSegments(): number {
    return Math.max(...this.#nodes.map((node) => segmentsOf(node).length))
  }

  isFilledByOthers({ nodes }: Broker): boolean {
    return nodes.some((node) => this.#filled.has(node))
  }

  /** `whose`: `leader`, `follower` or `all`. */
  fill({ nodes, leader }: Broker, whose: string, ratio: number): void {
    const follower = nodes.find((node) => node !== leader)
    const chosen = { leader: [leader], follower: [follower] }[whose] ?? nodes
    for (const node of chosen) if (node !== undefined) this.#filled.set(node, ratio)
    if (whose === 'follower' && follower && ratio > FULL_RATIO) this.#fullFollowers.add(follower)
  }

  /** The other programs remove their files. */
  free(): void {
    this.#filled.clear()
  }

  noteLeaders(): void {
    if (this.#fullFollowers.values().some(({ isServing }) => isServing)) {
      reached.add(Situation.fullFollower)
    }
  }

  /** Returns whether all that the broker group has stored until now has been deleted since. */
  watch({ nodes }: Broker): () => boolean {
    const end = Math.max(...nodes.flatMap(segmentsOf)) + SEGMENT_BYTES
    return () => nodes.every((node) => Math.min(...segmentsOf(node)) >= end)
  }

  get hasDeleted(): boolean {
    return this.#nodes.some((node) => !segmentsOf(node).includes(0))
  }
}

/** Their positions. */
function segmentsOf({ disk, settings }: SimNode): number[] {
  const directory = settings.storePathDLedgerCommitLog
  const names = disk.exists(directory) ? disk.list(directory) : []
  return names.filter((name) => /^\d+$/.test(name)).map(Number)
}
