/** The settings of `broker-keys.ts` for transactions, timer messages, light queues and POP. */
import { booleanSetting, integerSetting, type Setting } from '@ringledger/base'

/** Java's `Integer.MAX_VALUE`: RocketMQ must be able to read the value. */
const MAX_INT = 2_147_483_647

export class DeliverySchema {
  readonly rejectTransactionMessage: Setting<boolean> = booleanSetting({
    doc: 'Reject transactional (half) messages.',
    defaultValue: false,
    isLive: true,
  })
  readonly transactionTimeOut: Setting<number> = integerSetting({
    doc: 'Age of an open transaction at which the broker starts to check back with its producer. The message property `CHECK_IMMUNITY_TIME_IN_SECONDS` overrides it.',
    unit: 'ms',
    defaultValue: 6_000,
    min: 0,
    max: MAX_INT,
    isLive: true,
  })
  readonly transactionCheckMax: Setting<number> = integerSetting({
    doc: 'Maximum number of check-backs that are sent to producers for one transaction. Its message is then moved to `TRANS_CHECK_MAX_TIME_TOPIC`.',
    defaultValue: 15,
    min: 1,
    max: 65_000,
    takesNearest: true,
    isLive: true,
  })
  readonly transactionCheckInterval: Setting<number> = integerSetting({
    doc: 'Interval between rounds of transaction check-backs.',
    unit: 'ms',
    defaultValue: 30_000,
    min: 10,
    max: MAX_INT,
    takesNearest: true,
    isLive: true,
  })
  readonly timerWheelEnable: Setting<boolean> = booleanSetting({
    doc: 'Accept timer messages, which are scheduled for a given delivery time.',
    defaultValue: true,
    isLive: true,
  })
  readonly timerMaxDelaySec: Setting<number> = integerSetting({
    doc: 'Maximum delay of a timer message.',
    unit: 's',
    defaultValue: 400 * 86_400,
    min: 1,
    max: 2_147_483_647,
    takesNearest: true,
    isLive: true,
  })
  readonly recallMessageEnable: Setting<boolean> = booleanSetting({
    doc: 'Allow producers to recall a timer message before its delivery time.',
    defaultValue: true,
    isLive: true,
  })
  readonly enableLmq: Setting<boolean> = booleanSetting({
    doc: 'With enableMultiDispatch: also dispatch messages to the light queues (%LMQ%…) that they name.',
    defaultValue: false,
  })
  readonly enableMultiDispatch: Setting<boolean> = booleanSetting({
    doc: 'See enableLmq.',
    defaultValue: false,
  })
  readonly maxLmqConsumeQueueNum: Setting<number> = integerSetting({
    doc: 'Maximum number of light queues.',
    defaultValue: 20_000,
    min: 0,
    max: 1_000_000,
    takesNearest: true,
    isLive: true,
  })
  readonly enableRetryTopicV2: Setting<boolean> = booleanSetting({
    doc: 'Redeliver unacknowledged POP messages through %RETRY%<group>+<topic> instead of %RETRY%<group>_<topic>. Consumers read both. A name that another consumer group also uses always gets the +.',
    defaultValue: false,
    isLive: true,
  })
  readonly laneGraceMs: Setting<number> = integerSetting({
    doc: 'A canary lane closes after this time without consumers, and its baseline takes over its messages.',
    unit: 'ms',
    defaultValue: 30_000,
    min: 1_000,
    max: 86_400_000,
    isLive: true,
  })
  readonly broadcastReaderExpiryMs: Setting<number> = integerSetting({
    doc: 'A gRPC client of a consumer group with `message.model=broadcasting` loses its offsets after this time without a call.',
    unit: 'ms',
    defaultValue: 600_000,
    min: 30_000,
    max: 86_400_000,
    isLive: true,
  })
  readonly maxKeyOrderMessages: Setting<number> = integerSetting({
    doc: 'Maximum number of unfinished messages that the leader tracks for consumer groups with `order.level=key`. One consumer group gets at most half of what the others leave.',
    defaultValue: 400_000,
    min: 1_000,
    max: 4_000_000,
    isLive: true,
  })
  readonly maxOpenPops: Setting<number> = integerSetting({
    doc: 'Maximum number of POP requests with unacknowledged messages that the leader tracks. One consumer group gets at most half of what the others leave.',
    defaultValue: 400_000,
    min: 1_000,
    max: 4_000_000,
    isLive: true,
  })
  readonly enablePopMessageThreshold: Setting<boolean> = booleanSetting({
    doc: 'Apply popInflightMessageThreshold.',
    defaultValue: false,
    isLive: true,
  })
  readonly popInflightMessageThreshold: Setting<number> = integerSetting({
    doc: 'With enablePopMessageThreshold, unordered pops and gRPC receives skip a queue while their consumer group has more unacknowledged messages in it.',
    defaultValue: 10_000,
    min: 0,
    max: 2_147_483_647,
    takesNearest: true,
    isLive: true,
  })
  readonly popFromRetryProbability: Setting<number> = integerSetting({
    doc: 'Share of POP requests that read redelivered messages first.',
    unit: '%',
    defaultValue: 20,
    min: 0,
    max: 100,
    takesNearest: true,
    isLive: true,
  })
  readonly popFromRetryProbabilityForPriority: Setting<number> = integerSetting({
    doc: 'Like popFromRetryProbability, for topics with `message.type=PRIORITY`.',
    unit: '%',
    defaultValue: 0,
    min: 0,
    max: 100,
    takesNearest: true,
    isLive: true,
  })
  readonly priorityOrderAsc: Setting<boolean> = booleanSetting({
    doc: 'true: the highest priority number is delivered first. false: the lowest.',
    defaultValue: true,
    isLive: true,
  })
}
