/** The part of `broker-keys.ts` about transactions, timer messages, light queues and POP. */
import { booleanSetting, integerSetting, type Setting } from '@ringledger/base'

/** The highest int of Java: RocketMQ must be able to read the value. */
const MAX_INT = 2_147_483_647

export class DeliverySchema {
  readonly rejectTransactionMessage: Setting<boolean> = booleanSetting({
    doc: 'Refuse messages that begin a transaction.',
    defaultValue: false,
    isLive: true,
  })
  readonly transactionTimeOut: Setting<number> = integerSetting({
    doc: 'When a transaction has been open for so long, its producer is asked how it ended. A message can have a time of its own, `CHECK_IMMUNITY_TIME_IN_SECONDS`.',
    unit: 'ms',
    defaultValue: 6_000,
    min: 0,
    max: MAX_INT,
    isLive: true,
  })
  readonly transactionCheckMax: Setting<number> = integerSetting({
    doc: 'How often a producer is asked about one transaction. Then its message is moved to `TRANS_CHECK_MAX_TIME_TOPIC`.',
    defaultValue: 15,
    min: 1,
    max: 65_000,
    takesNearest: true,
    isLive: true,
  })
  readonly transactionCheckInterval: Setting<number> = integerSetting({
    doc: 'Time between two rounds of asking producers about open transactions.',
    unit: 'ms',
    defaultValue: 30_000,
    min: 10,
    max: MAX_INT,
    takesNearest: true,
    isLive: true,
  })
  readonly timerWheelEnable: Setting<boolean> = booleanSetting({
    doc: 'Take messages that are to be delivered at a certain time.',
    defaultValue: true,
    isLive: true,
  })
  readonly timerMaxDelaySec: Setting<number> = integerSetting({
    doc: 'How far away that time may be.',
    unit: 's',
    defaultValue: 259_200,
    min: 1,
    max: 2_147_483_647,
    takesNearest: true,
    isLive: true,
  })
  readonly recallMessageEnable: Setting<boolean> = booleanSetting({
    doc: 'Let producers take back a message before its time of delivery.',
    defaultValue: false,
    isLive: true,
  })
  readonly enableLmq: Setting<boolean> = booleanSetting({
    doc: 'With enableMultiDispatch: messages are also in the light queues (%LMQ%…) that they name.',
    defaultValue: false,
  })
  readonly enableMultiDispatch: Setting<boolean> = booleanSetting({
    doc: 'See enableLmq.',
    defaultValue: false,
  })
  readonly maxLmqConsumeQueueNum: Setting<number> = integerSetting({
    doc: 'How many light queues there may be.',
    defaultValue: 20_000,
    min: 0,
    max: 1_000_000,
    takesNearest: true,
    isLive: true,
  })
  readonly enableRetryTopicV2: Setting<boolean> = booleanSetting({
    doc: 'Popped messages that nobody acknowledged return through %RETRY%<group>+<topic>, and not %RETRY%<group>_<topic>. Consumers get those of both.',
    defaultValue: false,
    isLive: true,
  })
  readonly maxOpenPops: Setting<number> = integerSetting({
    doc: 'Pops with unacknowledged messages that a leader keeps in memory. One consumer group gets at most half of what the others leave.',
    defaultValue: 400_000,
    min: 1_000,
    max: 4_000_000,
    isLive: true,
  })
  readonly popFromRetryProbability: Setting<number> = integerSetting({
    doc: 'How often a pop looks first for messages that return because nobody acknowledged them.',
    unit: '%',
    defaultValue: 20,
    min: 0,
    max: 100,
    takesNearest: true,
    isLive: true,
  })
  readonly popFromRetryProbabilityForPriority: Setting<number> = integerSetting({
    doc: 'The same for topics with priorities (`message.type=PRIORITY`).',
    unit: '%',
    defaultValue: 0,
    min: 0,
    max: 100,
    takesNearest: true,
    isLive: true,
  })
  readonly priorityOrderAsc: Setting<boolean> = booleanSetting({
    doc: 'Of messages with priorities, those with the highest number come first. `false`: the lowest.',
    defaultValue: true,
    isLive: true,
  })
}
