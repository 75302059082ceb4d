/**
 * A broker group's bucket, with faults from a random stream of its own, and an operator who keeps
 * restoring from it. Checks every request of a leader, every status that it reports, and that each
 * restore is an unbroken part of the committed log that reaches as far as was reported.
 */
import { LedgerError, type Random, seededRandom } from '@ringledger/base'
import { ENTRY_HEADER_BYTES, entrySize, msgStoreTimestamp } from '@ringledger/protocol'
import { ledgerSettingsOf } from '../../../../packages/broker/src/settings/ledger-settings.ts'
import { writeNewGroup } from '../../../../packages/io/src/backup/restore-log.ts'
import { checkEntries } from '../../../../packages/io/src/entries/check-entries.ts'
import { type BackupStatus, planRestore, readBackup } from '../../../../packages/tier/src/index.ts'
import { ObjectStoreError } from '../../../../packages/tier/src/objects/object-store.ts'
import {
  FakeObjectStore,
  type Operation,
  type StoreFault,
} from '../../../../packages/tier/src/objects/object-store-fake.ts'
import { ensure } from '../../failure.ts'
import type { Thread } from '../event-loop.ts'
import type { Cluster } from '../nemesis.ts'
import type { SimNode } from '../node.ts'
import { type BackupScenario, pick } from '../settings.ts'
import type { CommittedLog } from '../tiered/committed-log.ts'
import { isAboutPacks, PackRules } from '../tiered/pack-rules.ts'
import type { BucketAccess, Sender } from './access.ts'
import { BucketModel, fieldsOf } from './bucket-model.ts'

const FAULTS: readonly StoreFault[] = [
  'throttle',
  'hang',
  'loseResponse',
  'late',
  'flip',
  'truncate',
  'page',
  'unconfirmed',
  'emptyPage',
]
const TIMEOUT_MS = 1_500
/** Longer than local readers may be held up. */
const OUTAGE_TIMEOUT_MS = 4_000
const MAX_LATE_MS = 4_000
const HOUR_MS = 3_600_000

function isProbe(key: string): boolean {
  return key.startsWith('probe-')
}

function lastStoredMsOf(bytes: Buffer): number {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
  let last = 0
  for (let at = 0; at < bytes.length; at += entrySize(view, at)) last = at
  return msgStoreTimestamp(bytes, last + ENTRY_HEADER_BYTES)
}

export class Bucket implements BucketAccess {
  /** Faults also occur outside of the fault phase. */
  isTroubled = false
  /** `wrongBucket`: processes that start meanwhile have the settings of another, empty one. */
  trouble: 'outage' | 'wrongBucket' | 'unwritable' | undefined
  /** No pack is deleted, because an older copy of the broker group is about to continue. */
  keepsPacks = false
  readonly #packs: PackRules | undefined
  readonly #lostKeys = new Set<string>()
  readonly #misdirected = new WeakSet<Sender>()
  readonly #world: Cluster
  readonly #scenario: BackupScenario
  readonly #random: Random
  readonly #model = new BucketModel()
  /** Of the group id that was seen last. */
  #groupId = ''

  constructor(world: Cluster, scenario: BackupScenario, log: CommittedLog | undefined) {
    this.#world = world
    this.#scenario = scenario
    this.#random = seededRandom(Math.imul(world.scenario.seed, 0x2545f491) ^ world.scenario.group)
    this.#packs = log && new PackRules(world, log, this.#model, this.#rewindMs)
  }

  /** Or had it, until `lose` was called. */
  has(key: string): boolean {
    return this.#model.objects.has(key) || this.#lostKeys.has(key)
  }

  /** Somebody else deletes or truncates a pack. */
  lose(key: string, isTruncated: boolean): void {
    const { objects } = this.#model
    const bytes = objects.get(key) as Buffer
    const sizeBytes = Math.floor(this.#random() * bytes.findLastIndex((byte) => byte !== 0))
    this.#world.say('bucket', `has ${isTruncated ? sizeBytes : 'no'} bytes of ${key}`)
    this.#lostKeys.add(key)
    if (isTruncated) objects.set(key, bytes.subarray(0, sizeBytes))
    else objects.delete(key)
  }

  /** Packs, and the objects of adopted predecessors. */
  orphans(): string[] {
    return this.#packs?.orphansOf(this.#groupId) ?? []
  }

  connect(thread: Thread, sender?: Sender): FakeObjectStore {
    const { loop } = this.#world
    const random = this.#random
    const wait = (isTimeout: boolean): Promise<void> => {
      const timeoutMs = this.trouble === 'outage' ? OUTAGE_TIMEOUT_MS : TIMEOUT_MS
      const delayMs = isTimeout ? timeoutMs : random() ** 3 * this.#scenario.maxDelayMs
      return new Promise((resolve) => loop.plan(thread, Math.floor(delayMs), resolve))
    }
    if (sender !== undefined && this.trouble === 'wrongBucket') {
      const check = (key: string) => ensure(!isAboutPacks(key), `${key} goes to another bucket`)
      this.#misdirected.add(sender)
      return new FakeObjectStore({ wait, onChange: (key) => this.#guard(() => check(key)) })
    }
    return new FakeObjectStore({
      objects: this.#model.objects,
      random,
      pageSize: this.#scenario.pageSize,
      isSorted: this.#world.scenario.seed % 3 !== 0,
      faultOf: (operation, key) => {
        if (sender !== undefined) this.#guard(() => this.#checkRequest(sender, operation, key))
        if (this.trouble === 'unwritable' && operation === 'put') return 'page'
        const isHeld = this.keepsPacks && operation === 'delete' && isAboutPacks(key)
        return isHeld ? 'throttle' : this.#drawFault()
      },
      wait,
      later: (effect) => void loop.plan(loop.director, random() * MAX_LATE_MS, effect),
      onChange: (key, bytes) => this.#guard(() => this.#onChange(key, bytes)),
    })
  }

  checkStatus(sender: Sender, status: BackupStatus): void {
    if (!this.#misdirected.has(sender)) this.#guard(() => this.#checkStatus(sender, status))
  }

  /** The shipped code calls the checks from promises, whose failure would not end the run. */
  #guard(check: () => void): void {
    try {
      check()
    } catch (error) {
      this.#world.loop.fail(error)
    }
  }

  #checkStatus(sender: Sender, { state, restorable }: BackupStatus): void {
    if (state === 'gap') this.#world.count('gapReports')
    if (restorable === undefined) return
    const { position, monotonicMs } = restorable
    const end = this.#model.restorableEnd(sender.groupId())
    ensure(position <= end, `the backup is reported to reach ${position}, but ends at ${end}`)
    // Before its own term, a leader has only the store times, which are as wrong as the clocks.
    // docs/guarantees.md: "store timestamps | follow the clock"
    const errorMs = monotonicMs < sender.termStartMs() ? this.#world.clocks.spreadMs(0) : 0
    const committed = sender.committedAt(monotonicMs - errorMs)
    ensure(committed <= end, `the backup ends at ${end}, but its age includes ${committed}`)
  }

  /** Faults and restores, for a run in which the broker group has no fault phase of its own. */
  beginTrouble(): void {
    const { loop } = this.#world
    this.isTroubled = true
    loop.spawn(loop.director, () => this.keepRestoring())
  }

  endTrouble(): void {
    this.isTroubled = false
  }

  /** Until the faults end. */
  async keepRestoring(): Promise<void> {
    const { loop } = this.#world
    while (this.#world.phase === 'trouble' || this.isTroubled) {
      await loop.pass(this.#random() * 3_000)
      const untilMs = this.#random() < 0.3 ? loop.wallMs() - this.#random() * 4_000 : undefined
      await this.#tryRestore(this.#world.nodes[0]!, untilMs)
    }
  }

  /** A new disk for `node`, with all that the bucket has, or if possible up to `untilMs`. */
  async restore(node: SimNode, untilMs?: number) {
    for (let attempt = 0; attempt < 100; attempt++) {
      const restored = await this.#tryRestore(node, attempt < 3 ? untilMs : undefined)
      if (restored && untilMs !== undefined && attempt < 3) this.#world.count('rewinds')
      if (restored !== undefined) return restored
      // Otherwise the log may grow faster than its restore becomes likely to succeed.
      if (this.#packs !== undefined || attempt >= 2) this.isTroubled = false
      await this.#world.loop.pass(200)
    }
    throw new Error('no restore succeeds')
  }

  /** What an idle broker group still owes its bucket. */
  missing(): string | undefined {
    const leader = this.#world.nodes.find(({ isServing }) => isServing)
    const broker = leader?.process?.broker
    if (leader === undefined || broker === undefined) return 'no leader makes a backup'
    const { view } = broker.agent.services.backup
    const { committedPosition, logFirstPosition } = broker.store
    const groupId = broker.agent.context.role.standing?.groupId ?? ''
    const end = this.#model.restorableEnd(groupId)
    if (view?.state !== 'continuous' || view.problem !== '' || end !== committedPosition) {
      return `the backup ends at ${end} of ${committedPosition}: ${JSON.stringify(view)}`
    }
    const first = this.#model.starts(groupId).at(-1)?.position ?? 0
    if (first < logFirstPosition) return `the backup starts at ${first}, before ${logFirstPosition}`
    const [orphan] = this.#model.unneeded(
      groupId,
      this.#world.loop.wallMs(leader.host) - this.#rewindMs,
    )
    return orphan && `${orphan} is orphaned`
  }

  get #rewindMs(): number {
    return this.#scenario.rewindHours * HOUR_MS
  }

  #drawFault(): StoreFault | undefined {
    const { phase } = this.#world
    if (this.trouble === 'outage') return 'hang'
    if (phase === 'trouble' && this.#scenario.hasOutage)
      return pick(this.#random, ['throttle', 'hang', 'page'])
    const isFaulty = phase === 'trouble' || this.isTroubled
    if (!isFaulty || this.#random() >= this.#scenario.faultRate) return undefined
    this.#world.count('bucketFaults')
    return pick(this.#random, FAULTS)
  }

  #checkRequest(sender: Sender, operation: Operation, key: string): void {
    if (isProbe(key)) return
    // A probe lists the prefix, and a restored broker group looks for its predecessor's backup.
    // docs/design/backup.md: "A broker group writes and deletes only below its own id"
    const isOfOther = key.endsWith('/start/') && !key.startsWith(sender.groupId())
    if (operation === 'list' && (key === '' || isOfOther)) return
    if (this.#packs !== undefined && isAboutPacks(key)) {
      this.#packs.checkRequest(sender.groupId(), operation, key)
      return
    }
    const { groupId, kind, numbers } = fieldsOf(key)
    if (operation !== 'put' && this.#packs?.hasAdopted(sender.groupId(), groupId)) {
      if (operation === 'delete') this.#model.retire(groupId, sender.groupId())
      return
    }
    ensure(groupId === sender.groupId(), `${operation} ${key} by the group ${sender.groupId()}`)
    this.#groupId = groupId
    if (operation === 'put' && kind === 'log') {
      ensure(numbers[2]! <= sender.safePosition(), `${key} is not committed and durable yet`)
    }
    if (operation !== 'delete' || !this.#model.objects.has(key)) return
    const { loop, clocks } = this.#world
    // docs/guarantees.md: "`backupRewindHours` is shorter by the step"
    const fromMs = loop.wallMs() + clocks.aheadMs(0) - this.#rewindMs
    const isUnneeded = this.#model.unneeded(groupId, fromMs).includes(key)
    if (!isUnneeded && this.#model.isInsideAnother(key)) this.#world.count('mergedObjects')
    else ensure(isUnneeded, `${key} is deleted, but needed`)
  }

  #onChange(key: string, bytes: Buffer | undefined): void {
    const world = this.#world
    const { kind, numbers } = fieldsOf(key)
    world.say('bucket', `${bytes === undefined ? 'loses' : 'gets'} ${key}`)
    if (isProbe(key)) return
    if (isAboutPacks(key)) {
      if (bytes === undefined) this.#packs?.checkDeletion(key)
      else this.#packs?.onUploaded(key)
      world.count(bytes === undefined ? 'deletedPacks' : 'packs')
    } else world.count(bytes === undefined ? 'deletedObjects' : `${kind}Objects`)
    if (bytes !== undefined && kind === 'log') {
      const segmentBytes = world.nodes[0]!.settings.mappedFileSizeCommitLog
      const place = { segmentBytes, previousChainCrc: -1, lastIndex: undefined }
      const { corruptAt } = checkEntries(bytes, numbers[1]!, numbers[2]!, place)
      ensure(corruptAt < 0, `${key} is corrupt at ${corruptAt}`)
    }
    this.#model.change(key, bytes)
  }

  /** Undefined: it failed, and was right to. */
  async #tryRestore(node: SimNode, untilMs?: number) {
    const world = this.#world
    const model = this.#model
    const groupId = this.#groupId
    const { deletions } = model
    const promisedEnd = untilMs === undefined ? model.restorableEnd(groupId) : -1
    const earlierEnd = model.endOfEarlier(groupId, untilMs ?? -1)
    let last: { position: number; bytes: Buffer } | undefined
    const store = this.connect(world.loop.current)
    const disk = node.newDisk()
    const { beforeChange } = disk
    // The faults of the node's process do not apply to it.
    disk.beforeChange = () => {}
    try {
      const plan = await planRestore(store, `${groupId}/`, { untilMs })
      const checked = async function* () {
        for await (const piece of readBackup(store, plan)) {
          model.checkBytes(groupId, piece.position, piece.bytes, 'a restore')
          last = piece
          yield piece
        }
      }
      const { end } = await writeNewGroup(ledgerSettingsOf(node.settings).store, checked(), disk)
      const neededEnd = Math.max(promisedEnd, plan.start.completeAt)
      ensure(end.position >= neededEnd, `a restore ends at ${end.position}, before ${neededEnd}`)
      if (untilMs !== undefined && end.position > plan.start.completeAt) {
        const storedMs = lastStoredMsOf(last!.bytes)
        ensure(storedMs <= untilMs, 'a restore passes its time')
        const isReached =
          storedMs === untilMs || model.endFrom(groupId, end.position) > end.position
        const isWhole = isReached && end.position >= earlierEnd
        ensure(isWhole || model.deletions > deletions, 'a restore ends before its time')
      }
      world.count('bucketRestores')
      disk.beforeChange = beforeChange
      return { disk, committedPosition: end.position }
    } catch (error) {
      if (error instanceof ObjectStoreError) return undefined
      const hasNoStart = error instanceof LedgerError && error.code === 'BAD_REQUEST'
      if (hasNoStart && (promisedEnd < 0 || model.deletions > deletions)) return undefined
      throw error
    }
  }
}
