import { type BrokerMutation, bugsFrom, type Suits } from './mutation-types.ts'
import { FIRST_QUOTA_SEED } from './settings.ts'

const QUOTAS = 'service/common/quotas/quotas.ts'
const SEND = 'service/producing/send/send.ts'
/** Without the module, the broker thread decides every send. */
const BROKER_THREAD: Suits = (seed) => !seed.usesWebAssembly && seed.nodes === 1
const MODULE: Suits = (seed) => seed.usesWebAssembly && seed.nodes === 1

const bug = bugsFrom(FIRST_QUOTA_SEED, 10)

export const QUOTA_MUTATIONS: readonly BrokerMutation[] = [
  bug(
    'quota-never-rejects',
    'a burst is admitted, however deep the meter is in debt',
    /the quota admits \d+ messages/,
    BROKER_THREAD,
    [QUOTAS, '!role.serving', 'true'],
  ),
  bug(
    'quota-checked-late',
    'a rejected send is stored',
    /stored|times/,
    BROKER_THREAD,
    [SEND, 'context.quotas.checkSend(send.topic, request)', 'undefined'],
    [
      SEND,
      'sendMessage(pending, request, context)',
      '(sendMessage(pending, request, context), context.quotas.checkSend(send.topic, request))',
    ],
  ),
  bug(
    'quota-delay-unbounded',
    'the success of a large message waits until all its cost is paid',
    /a success is delayed by/,
    BROKER_THREAD,
    [QUOTAS, 'Math.min(dueMs, nowMs + MAX_QUOTA_DELAY_MS)', 'dueMs'],
  ),
  bug(
    'quota-saves-nothing',
    'an idle quota delays a burst of less than a second',
    /within their quota are throttled/,
    BROKER_THREAD,
    [
      'service/common/quotas/meter.ts',
      'spend(this.#spentUntilMs, nowMs, costMs, QUOTA_BURST_MS)',
      'spend(this.#spentUntilMs, nowMs, costMs, 0)',
    ],
  ),
  bug(
    'rejected-send-charged',
    'an illegal send uses up the quota of the others',
    /within their quota are throttled/,
    MODULE,
    [SEND, 'charge.refund?.()', 'undefined'],
  ),
  bug(
    'throttled-pull-skips',
    'a pull that a quota has held continues behind its message',
    /skips|never/,
    BROKER_THREAD,
    [
      'service/consuming/pull/pull.ts',
      'responseTo(context, checked, code, remark, checked.pull.queueOffset)',
      'responseTo(context, checked, code, remark, checked.pull.queueOffset + 1)',
    ],
  ),
  bug(
    'retries-charged',
    'the send that replaces a failed send-back counts against its user',
    /is charged for/,
    (seed) => seed.hasUsers && seed.nodes === 1,
    [QUOTAS, 'isRetryTopic(topic)', 'false'],
  ),
  bug(
    'module-ignores-message-rate',
    'the module admits what the broker thread would reject',
    /the quota admits \d+ messages/,
    MODULE,
    [
      'service/common/quotas/meter.ts',
      'this.#shared?.setCosts(this.address, 1000 / limits.messages, 1000 / limits.bytes)',
      'this.#shared?.setCosts(this.address, 0, 1000 / limits.bytes)',
    ],
  ),
  bug(
    'quota-follows-wall-clock',
    'a step of the wall clock forgives the debt',
    /the quota admits \d+ messages/,
    BROKER_THREAD,
    [
      QUOTAS,
      'clock.monotonicMs() + MAX_QUOTA_DELAY_MS',
      'clock.wallMs() - (meter.originMs ??= clock.wallMs() - clock.monotonicMs()) + 500',
    ],
  ),
]
