/**
 * Messages that were popped and not acknowledged in time return: they are written to the group's
 * retry topic, with one attempt more. Owns the invariant that a message is done only after its copy
 * has committed.
 */
import { isRetryTopic, TopicPerm } from '@ringledger/protocol'
import { defaultTopicConfig } from '../../state/configs.ts'
import type { BrokerContext } from '../context/context.ts'
import type { OnChange } from '../context/state-changes.ts'
import { StatName } from '../stats/stats.ts'
import type { CheckPoint } from './check-point.ts'
import type { CheckPointLog } from './check-point-log.ts'
import { popRetryTopicsOf } from './receipt.ts'
import { ReturningCopies } from './returning-copies.ts'

const MAX_UNDER_WAY = 1_024
/** The log's memory is for what clients send, too. */
const MAX_UNDER_WAY_BYTES = 4 * 1024 * 1024
const MAX_PER_DUTY = 256
/** Pause after a message that could not be read or written. */
const RETRY_MS = 500
const NOBODY_WAITS = (): void => {}

export class Revive {
  readonly #context: BrokerContext
  readonly #log: CheckPointLog
  readonly #copies: ReturningCopies
  #underWay = 0
  #underWayBytes = 0

  constructor(context: BrokerContext, log: CheckPointLog) {
    this.#context = context
    this.#log = log
    this.#copies = new ReturningCopies(context)
  }

  /** Messages that are being written to where they return. */
  get underWay(): number {
    return this.#underWay
  }

  duty(nowMs: number): boolean {
    let left = MAX_PER_DUTY
    while (left > 0 && this.#hasRoom) {
      const checkPoint = this.#log.table.takeDue(nowMs)
      if (checkPoint === undefined) break
      left -= Math.max(1, bitCount(checkPoint.openMask))
      this.#revive(checkPoint, nowMs)
    }
    return left < MAX_PER_DUTY
  }

  /** Monotonic time at which the next message returns. */
  get nextMs(): number {
    return this.#hasRoom ? this.#log.table.nextMs : Number.POSITIVE_INFINITY
  }

  get #hasRoom(): boolean {
    return this.#underWay < MAX_UNDER_WAY && this.#underWayBytes < MAX_UNDER_WAY_BYTES
  }

  #revive(checkPoint: CheckPoint, nowMs: number): void {
    // If one of its messages cannot return now, all that are open by then are looked at again.
    checkPoint.deadlineMs = nowMs + RETRY_MS
    const { topic, group } = checkPoint.queue
    const retryTopic = this.#retryTopicOf(topic, group)
    if (this.#context.topics.get(retryTopic) === undefined) {
      this.#create(retryTopic, (isThere) => {
        if (isThere) checkPoint.deadlineMs = nowMs
        this.#log.table.add(checkPoint)
      })
      return
    }
    let waiting = 1
    const onDone = (): void => {
      waiting -= 1
      if (waiting === 0 && !checkPoint.isDone) this.#log.table.add(checkPoint)
    }
    const copies = this.#copies
    copies.begin(checkPoint, retryTopic, this.#log.firstRecordPosition(checkPoint))
    for (let bytes = copies.next(); bytes !== undefined; bytes = copies.next()) {
      waiting += 1
      this.#write(checkPoint, retryTopic, bytes, copies.copiedMask, onDone)
    }
    this.#finish(checkPoint, copies.goneMask)
    onDone()
  }

  #retryTopicOf(topic: string, group: string): string {
    if (isRetryTopic(topic)) return topic
    const [first, second] = popRetryTopicsOf(topic, group)
    return this.#context.settings.enableRetryTopicV2 ? second : first
  }

  #create(retryTopic: string, onDone: (isThere: boolean) => void): void {
    const { topics, log } = this.#context
    const onCreated: OnChange = (failure) => {
      if (failure !== undefined) log(`${retryTopic} could not be created yet: ${failure.message}`)
      onDone(failure === undefined)
    }
    const config = defaultTopicConfig(retryTopic, 1, TopicPerm.READ_WRITE)
    const failure = topics.create(config, onCreated)
    if (failure !== undefined) onCreated(failure)
  }

  /** Writes the copies of some messages, all or none. */
  #write(
    checkPoint: CheckPoint,
    retryTopic: string,
    copies: Buffer,
    mask: number,
    onDone: () => void,
  ): void {
    const { port, topics, stats } = this.#context
    const slot = topics.slotOf(retryTopic, 0)
    const count = bitCount(mask)
    const sizeBytes = copies.length
    const isAccepted =
      slot >= 0 &&
      port.appendAsOne(slot, copies, ({ ok }) => {
        this.#underWay -= count
        this.#underWayBytes -= sizeBytes
        if (ok) {
          const { topic, group } = checkPoint.queue
          stats.add(StatName.POP_RETURNED_NUMS, `${topic}@${group}`, count, count)
          this.#finish(checkPoint, mask)
        }
        onDone()
      })
    if (!isAccepted) {
      onDone()
      return
    }
    this.#underWay += count
    this.#underWayBytes += sizeBytes
  }

  /** Some may have been acknowledged meanwhile. */
  #finish(checkPoint: CheckPoint, mask: number): void {
    const open = (mask & checkPoint.openMask) >>> 0
    if (open !== 0) this.#log.done(checkPoint, open, NOBODY_WAITS)
  }
}

function bitCount(mask: number): number {
  let count = 0
  for (let left = mask; left !== 0; left &= left - 1) count += 1
  return count
}
