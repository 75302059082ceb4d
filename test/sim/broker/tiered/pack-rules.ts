/** Checks who uploads and deletes packs, and that in the end the bucket has only needed ones. */
import { ensure } from '../../failure.ts'
import { type BucketModel, fieldsOf } from '../backup/bucket-model.ts'
import type { Environment } from '../environment.ts'
import type { CommittedLog } from './committed-log.ts'

export function isAboutPacks(key: string): boolean {
  return key.includes('/class-')
}

export class PackRules {
  readonly #world: Environment
  readonly #log: CommittedLog
  readonly #model: BucketModel
  readonly #rewindMs: number

  constructor(world: Environment, log: CommittedLog, model: BucketModel, rewindMs: number) {
    this.#world = world
    this.#log = log
    this.#model = model
    this.#rewindMs = rewindMs
  }

  checkRequest(groupId: string, operation: string, key: string): void {
    if (operation === 'get') this.#world.count('packReads')
    const isAllowed = operation === 'put' ? key.startsWith(groupId) : this.#owns(groupId, key)
    ensure(isAllowed || operation === 'get', `${operation} ${key} by the group ${groupId}`)
    if (operation !== 'delete' || !this.#model.objects.has(key)) return
    this.checkDeletion(key)
    const { groupId: writerId } = fieldsOf(key)
    if (writerId !== groupId) {
      const isRestorable = this.#model.restorableEnd(writerId) >= 0
      ensure(!isRestorable, `${key} is deleted, but the backup of its writer may need it`)
      this.#world.count('adoptedPackDeletions')
    }
    const dropped = this.#log.dropped.get(key)
    if (dropped === undefined) {
      this.#world.count('unrecordedPackDeletions')
      return
    }
    const { loop, clocks, nodes } = this.#world
    const end = this.#model.restorableEnd(groupId)
    ensure(dropped.end <= end, `${key} is deleted, but the backup, which ends at ${end}, needs it`)
    const starts = this.#model.starts(groupId)
    // docs/operate/history.md: "Expired packs stay in the bucket for at least `backupRewindHours`"
    const earliestMs = loop.wallMs(nodes[0]!.host) - clocks.spreadMs(0) - this.#rewindMs
    const superseded = this.#model.unneeded(groupId, earliestMs)
    const isExcused = (key: string): boolean =>
      this.#model.lateStarts.has(key) && superseded.includes(key)
    const early = starts.find(({ key, completeAt }) => completeAt < dropped.end && !isExcused(key))
    ensure(!early, `${key} is deleted, but a restore from ${early?.key} needs it`)
    // docs/guarantees.md: "`backupRewindHours` is shorter by the step"
    const ageMs = loop.nowMs + clocks.spreadMs(0) - dropped.seenMs
    ensure(ageMs >= this.#rewindMs, `${key} is deleted, but a restore to an earlier time needs it`)
  }

  onUploaded(key: string): void {
    const { packsPerIndex = 0 } = this.#world.scenario.tiering!.packLimits
    const [pack = 0] = fieldsOf(key).numbers
    if ((pack + 1) % packsPerIndex === 0) this.#world.count('indexPacks')
  }

  /** A late request takes effect in a later state. */
  checkDeletion(key: string): void {
    ensure(!this.#log.needed.has(key), `${key} is deleted, but a history needs it`)
  }

  /** The objects that this broker group should have deleted, apart from its own backup. */
  orphansOf(groupId: string): string[] {
    return [...this.#model.objects.keys()].filter((key) => {
      if (!isAboutPacks(key)) return this.hasAdopted(groupId, fieldsOf(key).groupId)
      return this.#owns(groupId, key) && !this.#log.needed.has(key)
    })
  }

  hasAdopted(groupId: string, predecessorId: string): boolean {
    const { adopterId, adoptedIds } = this.#log.table.root
    return adopterId === groupId && adoptedIds.includes(predecessorId)
  }

  #owns(groupId: string, key: string): boolean {
    const { groupId: writerId } = fieldsOf(key)
    return writerId === groupId || this.hasAdopted(groupId, writerId)
  }
}
