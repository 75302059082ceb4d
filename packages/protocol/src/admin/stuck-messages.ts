/** The response to GIVE_UP_MESSAGES: stored messages on which the leader's background work fails. */

/** Each kind of work, as a log line or `doctor` names it. */
export const BACKGROUND_WORK = {
  redelivery: 'redelivery',
  move: 'move to another retry topic',
  delay: 'delayed delivery',
  timer: 'timed delivery',
  timerMove: 'move to the end of the log',
  timerMigration: 'migration',
  checkBack: 'check-back',
  abandonment: 'abandonment',
} as const

export type BackgroundWork = keyof typeof BACKGROUND_WORK

export interface StuckMessage {
  /** The same on every leader, until retention moves the message. */
  readonly id: string
  readonly work: BackgroundWork
  /** Where it is stored, which may be a system topic. */
  readonly topic: string
  readonly queueId: number
  readonly queueOffset: number
  readonly offsetMessageId: string
  /** Empty unless the work is for one consumer group. */
  readonly group: string
  /** In this leader's term. */
  readonly failures: number
  readonly error: string
}

export interface StuckMessageReport {
  readonly givenUp: readonly StuckMessage[]
  /** Those that remain, the oldest first. */
  readonly stuck: readonly StuckMessage[]
  /** False: there are more, which are named as these leave. */
  readonly isComplete: boolean
}
