/**
 * What witnesses need beyond Raft's state machine, because it involves files. A witness deletes its
 * segments below the floor and reports its free space. A leader finds the segment at which a new
 * witness starts, and watches the space on each witness's disk.
 */
import { LedgerError, type LogSink, logEvent } from '@ringledger/base'
import type { CommittedBoundary, Replica } from '@ringledger/consensus'
import { type Disk, type LogFileReader, storeLayout } from '@ringledger/io/readers'
import type { ForeignMessage } from '../shared/foreign-message.ts'
import type { WitnessDisk } from '../shared/membership-steps.ts'
import { isWitness, type LedgerSettings } from '../shared/settings.ts'

export const DISK_REPORT = 'memberDisk'

interface DiskReport extends ForeignMessage {
  readonly type: typeof DISK_REPORT
  readonly freeBytes: number
}

export interface WitnessDependencies {
  readonly settings: LedgerSettings
  readonly replica: Replica
  readonly files: LogFileReader
  readonly disk: Disk
  trim(position: number, committed: CommittedBoundary): void
  send(message: ForeignMessage): void
  onWitnessFull(isFull: boolean): void
  readonly log: LogSink
}

const REPORT_EVERY_MS = 5_000
/** The growth of a witness's log is averaged over this time. */
const GROWTH_MS = 60_000
const SAMPLE_EVERY_MS = 1_000

export class WitnessDuties {
  readonly #dependencies: WitnessDependencies
  readonly #isWitness: boolean
  /** Witness: the segment below which it last deleted. Leader: the last one reported to Raft. */
  #segmentPosition = 0
  #fullWitnessId: string | undefined
  #term = -1
  /** A broker's witness: tools take it for full until it reports again. */
  #hasReportedNoSpace = false
  #nextMs = 0
  /** Leader: the highest floor of its term. Witnesses have deleted what is below it. */
  #floorPosition = 0
  /** Leader: how much of the log was above the floor, oldest first. */
  #kept: { readonly atMs: number; readonly sizeBytes: number }[] = []
  readonly #freeBytes = new Map<string, number>()

  constructor(dependencies: WitnessDependencies) {
    this.#dependencies = dependencies
    this.#isWitness = isWitness(dependencies.settings)
  }

  tick(nowMs: number): void {
    const { replica } = this.#dependencies
    if (replica.term !== this.#term) {
      this.#term = replica.term
      this.#segmentPosition = 0
      this.#nextMs = 0
      this.#floorPosition = 0
      this.#kept = []
    }
    if (this.#isWitness) {
      this.#trim()
      this.#reportDisk(nowMs)
      return
    }
    this.#watchSpace()
    if (replica.leading && replica.raft.memberList.members.some(({ witness }) => witness)) {
      this.#findFloorSegment()
      this.#sampleGrowth(nowMs)
    }
  }

  /** A follower that rests gets no ticks, and the floor can rise while its log is idle. */
  get needsTick(): boolean {
    if (this.#hasReportedNoSpace) return true
    return this.#isWitness && this.#trimPosition > this.#segmentPosition
  }

  onDiskReport(from: string, message: ForeignMessage): void {
    const { freeBytes } = message as DiskReport
    const isPeer = this.#dependencies.replica.raft.peerIds.includes(from)
    if (isPeer && Number.isSafeInteger(freeBytes)) this.#freeBytes.set(from, freeBytes)
  }

  /** Leader: undefined until the witness has reported. */
  diskOf(id: string): WitnessDisk | undefined {
    const freeBytes = this.#freeBytes.get(id)
    const [first, last] = [this.#kept[0], this.#kept.at(-1)]
    if (freeBytes === undefined || first === undefined || last === undefined) return undefined
    const growthBytes = last.sizeBytes - first.sizeBytes
    // What is in flight varies, but is no trend.
    const isGrowing = growthBytes > 0 && this.#isFloorHeld()
    const fullInMs = isGrowing
      ? Math.round((freeBytes / growthBytes) * (last.atMs - first.atMs))
      : -1
    return { freeBytes, fullInMs }
  }

  #isFloorHeld(): boolean {
    const { peers } = this.#dependencies.replica.raft.status()
    return peers.some(({ votes, witness, state, diskFull }) => {
      return votes && !witness && (state !== 'replicate' || diskFull)
    })
  }

  #segmentOf(position: number): number {
    return position - (position % this.#dependencies.settings.segmentBytes)
  }

  /** The limit is within an entry, so the segment of the last committed entry stays. */
  get #trimPosition(): number {
    const { raft, arena } = this.#dependencies.replica
    return this.#segmentOf(Math.min(raft.floorPosition, Math.max(0, arena.committed - 1)))
  }

  #trim(): void {
    const { replica, files, trim } = this.#dependencies
    const limit = replica.arena.committed
    const position = this.#trimPosition
    if (position <= this.#segmentPosition) return
    if (position > replica.raft.status().firstPosition) {
      // The replica's own boundary may be beyond a full disk, or unknown after a start.
      const first = unlessFailed(() => files.range(position, limit, 1))
      if (first === undefined) return
      trim(position, { position: first.endPosition, index: first.lastIndex })
    }
    this.#segmentPosition = position
  }

  #watchSpace(): void {
    const { replica, log, onWitnessFull } = this.#dependencies
    const id = replica.raft.fullWitnessId
    if (id === this.#fullWitnessId) return
    this.#fullWitnessId = id
    onWitnessFull(id !== undefined)
    if (id === undefined) return
    const remedy = 'restart the missing data replica, add space, or remove that replica by force'
    logEvent(
      log,
      `the disk of the witness ${id} is full, so new writes are rejected: ${remedy}`,
      'raft.witness_full',
      { peer: id },
    )
  }

  #reportDisk(nowMs: number): void {
    const { replica, settings, send } = this.#dependencies
    const to = replica.raft.dataLeaderId
    if (nowMs < this.#nextMs || to === null) return
    this.#nextMs = nowMs + REPORT_EVERY_MS
    const freeBytes = unlessFailed(() => this.#usableBytes())
    if (freeBytes === undefined) return
    this.#hasReportedNoSpace = freeBytes === 0 && settings.store.usesReserve === true
    const report: DiskReport = { type: DISK_REPORT, from: settings.selfId, to, term: 0, freeBytes }
    send(report)
  }

  /** Until the store rejects writes. */
  #usableBytes(): number {
    const { disk, settings } = this.#dependencies
    const { dataDirectory, minimumFreeBytes, fullAboveRatio } = storeLayout(settings.store)
    const [freeBytes, usedRatio] = [disk.freeBytes(dataDirectory), disk.usedRatio(dataDirectory)]
    const belowRatioBytes =
      usedRatio < 1 ? (freeBytes * (fullAboveRatio - usedRatio)) / (1 - usedRatio) : 0
    const usableBytes = Math.min(
      freeBytes - minimumFreeBytes,
      belowRatioBytes,
      Number.MAX_SAFE_INTEGER,
    )
    return Math.max(0, Math.floor(usableBytes))
  }

  #findFloorSegment(): void {
    const { replica, files } = this.#dependencies
    const { floorPosition } = replica.raft
    const position = this.#segmentOf(floorPosition)
    if (position === this.#segmentPosition || floorPosition > replica.arena.durable) return
    const index = position === 0 ? 0 : (unlessFailed(() => files.indexOfPosition(position)) ?? -1)
    // Below the start of the log, or not indexed yet.
    if (index < 0) return
    this.#segmentPosition = position
    replica.onFloorSegment(position, index)
  }

  #sampleGrowth(nowMs: number): void {
    if (nowMs < this.#nextMs) return
    this.#nextMs = nowMs + SAMPLE_EVERY_MS
    const { raft } = this.#dependencies.replica
    const isRaised = raft.floorPosition > this.#floorPosition
    this.#floorPosition = Math.max(this.#floorPosition, raft.floorPosition)
    // The time before a data replica failed would make the growth look slower.
    if (isRaised && !this.#isFloorHeld()) this.#kept = []
    this.#kept.push({ atMs: nowMs, sizeBytes: raft.endPosition - this.#floorPosition })
    while (nowMs - (this.#kept[0]?.atMs ?? nowMs) > GROWTH_MS) this.#kept.shift()
  }
}

/** The I/O thread reports a failing disk. These duties try again later. */
function unlessFailed<Value>(read: () => Value): Value | undefined {
  try {
    return read()
  } catch (error) {
    if (error instanceof LedgerError) return undefined
    throw error
  }
}
