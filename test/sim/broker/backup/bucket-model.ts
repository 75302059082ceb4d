/**
 * What the keys of a bucket promise, worked out without the shipped code, and every byte that was
 * ever uploaded. Checks that a key has one content, and that no change shortens a restore.
 */
import { ensure } from '../../failure.ts'

export interface StartKey {
  readonly key: string
  readonly position: number
  readonly completeAt: number
  readonly atMs: number
}

export function fieldsOf(key: string): { groupId: string; kind: string; numbers: number[] } {
  const [groupId = '', kind = '', name = ''] = key.split('/')
  return { groupId, kind, numbers: name.split('-').map(Number) }
}

function compareStarts(one: StartKey, other: StartKey): number {
  return one.position - other.position || one.completeAt - other.completeAt
}

interface LogKey {
  readonly key: string
  readonly from: number
  readonly to: number
}

/** Every object that a broker group has ever had, by position. */
interface GroupKeys {
  readonly starts: StartKey[]
  readonly log: LogKey[]
}

export class BucketModel {
  readonly objects: Map<string, Buffer> = new Map()
  deletions = 0
  /** Starts that arrived after a higher one, as a deposed leader's can. */
  readonly lateStarts: Set<string> = new Set()
  /** Also the deleted objects. */
  readonly #contents = new Map<string, Buffer>()
  readonly #groups = new Map<string, GroupKeys>()
  readonly #retiredIds = new Set<string>()

  /** The end of the log in the bucket that follows `position` without a gap. */
  endFrom(groupId: string, position: number): number {
    let end = position
    for (const { key, from, to } of this.#keysOf(groupId).log) {
      if (from <= end && to > end && this.objects.has(key)) end = to
    }
    return end
  }

  /** The end of the newest object whose last entry was stored at `untilMs` or earlier. */
  endOfEarlier(groupId: string, untilMs: number): number {
    const earlier = this.#keysOf(groupId).log.filter(({ key }) => {
      return this.objects.has(key) && fieldsOf(key).numbers[3]! <= untilMs
    })
    return Math.max(0, ...earlier.map(({ to }) => to))
  }

  /** The starts that a restore can use, by position. */
  starts(groupId: string): StartKey[] {
    return this.#keysOf(groupId).starts.filter(({ key, position, completeAt }) => {
      return this.objects.has(key) && this.endFrom(groupId, position) >= completeAt
    })
  }

  /** -1 if nothing can be restored. */
  restorableEnd(groupId: string): number {
    const start = this.starts(groupId).at(-1)
    return start === undefined ? -1 : this.endFrom(groupId, start.position)
  }

  /** The keys that no restore to `fromMs` or a later time reads. */
  unneeded(groupId: string, fromMs: number): string[] {
    const kept = this.starts(groupId).findLast(({ atMs }) => atMs <= fromMs)
    if (kept === undefined) return []
    const { starts, log } = this.#keysOf(groupId)
    const below = [
      ...starts.filter((one) => compareStarts(one, kept) < 0),
      ...log.filter(({ to }) => to <= kept.position),
    ]
    return below.map(({ key }) => key).filter((key) => this.objects.has(key))
  }

  /** docs/operate/continuous-backup.md: "merges small objects every hour" */
  isInsideAnother(key: string): boolean {
    const { log } = this.#keysOf(fieldsOf(key).groupId)
    const own = log.find((one) => one.key === key)
    return log.some((one) => {
      const contains = own !== undefined && one.from <= own.from && one.to >= own.to
      return contains && one !== own && this.objects.has(one.key)
    })
  }

  /** The backup of `groupId` is deleted by the broker group that has adopted it. */
  retire(groupId: string, successorId: string): void {
    const isReplaced = this.restorableEnd(successorId) >= 0
    ensure(isReplaced, `the backup of ${groupId} is deleted, but its successor has none`)
    this.#retiredIds.add(groupId)
  }

  change(key: string, bytes: Buffer | undefined): void {
    const { groupId, kind, numbers } = fieldsOf(key)
    const before = this.restorableEnd(groupId)
    if (bytes === undefined) {
      this.objects.delete(key)
      this.deletions++
    } else {
      ensure(this.#contents.get(key)?.equals(bytes) !== false, `${key} gets another content`)
      if (kind === 'log') this.checkBytes(groupId, numbers[1]!, bytes, key)
      const [position = 0, completeAt = 0] = numbers
      const isOvertaken = (one: StartKey): boolean =>
        compareStarts({ ...one, position, completeAt }, one) < 0
      if (kind === 'start' && this.starts(groupId).some(isOvertaken)) this.lateStarts.add(key)
      if (!this.#contents.has(key)) this.#add(key)
      this.#contents.set(key, bytes)
      this.objects.set(key, bytes)
    }
    if (this.#retiredIds.has(groupId)) return
    const after = this.restorableEnd(groupId)
    ensure(after >= before, `a change of ${key} moves the backup's end from ${before} to ${after}`)
  }

  /** `bytes` must equal everything that was uploaded for their positions. */
  checkBytes(groupId: string, position: number, bytes: Buffer, what: string): void {
    for (const { key, from, to } of this.#keysOf(groupId).log) {
      const [start, end] = [Math.max(from, position), Math.min(to, position + bytes.length)]
      if (start >= end) continue
      const known = this.#contents.get(key)!.subarray(start - from, end - from)
      const isSame = known.equals(bytes.subarray(start - position, end - position))
      ensure(isSame, `${what} differs from ${key}`)
    }
  }

  #keysOf(groupId: string): GroupKeys {
    return this.#groups.getOrInsertComputed(groupId, () => ({ starts: [], log: [] }))
  }

  #add(key: string): void {
    const { groupId, kind, numbers } = fieldsOf(key)
    const [first = 0, second = 0, third = 0] = numbers
    const { starts, log } = this.#keysOf(groupId)
    if (kind === 'log') log.push({ key, from: second, to: third })
    else if (kind === 'start')
      starts.push({ key, position: first, completeAt: second, atMs: third })
    log.sort((one, other) => one.from - other.from)
    starts.sort(compareStarts)
  }
}
