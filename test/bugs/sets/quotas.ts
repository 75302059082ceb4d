/** Bugs in quotas, one for each invariant. */
import { type Bug, bugSet, type Suits } from '../bug.ts'

/** Without the module, the broker thread decides every send. */
const BROKER_THREAD: Suits = (seed) => !seed.usesWebAssembly && seed.nodes === 1
const MODULE: Suits = (seed) => seed.usesWebAssembly && seed.nodes === 1

export const QUOTAS: Bug[] = bugSet('quotas', { oracle: 'broker', from: 300_000, seeds: 10 }, [
  {
    name: 'quota-never-rejects',
    breaks: 'a burst is admitted, however deep the meter is in debt',
    failure: /the quota admits \d+ messages/,
    suits: BROKER_THREAD,
    edits: [['packages/broker/src/service/common/quotas/quotas.ts', '!role.serving', 'true']],
  },
  {
    name: 'quota-checked-late',
    breaks: 'a rejected send is stored',
    failure: /stored|times/,
    suits: BROKER_THREAD,
    edits: [
      [
        'packages/broker/src/service/producing/send/send.ts',
        'context.quotas.checkSend(send.topic, request)',
        'undefined',
      ],
      [
        'packages/broker/src/service/producing/send/send.ts',
        'sendMessage(pending, request, context)',
        '(sendMessage(pending, request, context), context.quotas.checkSend(send.topic, request))',
      ],
    ],
  },
  {
    name: 'quota-delay-unbounded',
    breaks: 'the success of a large message waits until all its cost is paid',
    failure: /a success is delayed by/,
    suits: BROKER_THREAD,
    edits: [
      [
        'packages/broker/src/service/common/quotas/quotas.ts',
        'Math.min(dueMs, nowMs + MAX_QUOTA_DELAY_MS)',
        'dueMs',
      ],
    ],
  },
  {
    name: 'quota-saves-nothing',
    breaks: 'an idle quota delays a burst of less than a second',
    failure: /within their quota are throttled/,
    suits: BROKER_THREAD,
    edits: [
      [
        'packages/broker/src/service/common/quotas/meter.ts',
        'spend(this.#spentUntilMs, nowMs, costMs, QUOTA_BURST_MS)',
        'spend(this.#spentUntilMs, nowMs, costMs, 0)',
      ],
    ],
  },
  {
    name: 'rejected-send-charged',
    breaks: 'an illegal send uses up the quota of the others',
    failure: /within their quota are throttled/,
    suits: MODULE,
    edits: [
      ['packages/broker/src/service/producing/send/send.ts', 'charge.refund?.()', 'undefined'],
    ],
  },
  {
    name: 'throttled-pull-skips',
    breaks: 'a pull that a quota has held continues behind its message',
    failure: /skips|never/,
    suits: BROKER_THREAD,
    edits: [
      [
        'packages/broker/src/service/consuming/pull/pull.ts',
        'responseTo(context, checked, code, remark, checked.pull.queueOffset)',
        'responseTo(context, checked, code, remark, checked.pull.queueOffset + 1)',
      ],
    ],
  },
  {
    name: 'retries-charged',
    breaks: 'the send that replaces a failed send-back counts against its user',
    failure: /is charged for/,
    suits: (seed) => seed.hasUsers && seed.nodes === 1,
    edits: [
      ['packages/broker/src/service/common/quotas/quotas.ts', 'isRetryTopic(topic)', 'false'],
    ],
  },
  {
    name: 'module-ignores-message-rate',
    breaks: 'the module admits what the broker thread would reject',
    failure: /the quota admits \d+ messages/,
    suits: MODULE,
    edits: [
      [
        'packages/broker/src/service/common/quotas/meter.ts',
        'this.#shared?.setCosts(this.address, 1000 / limits.messages, 1000 / limits.bytes)',
        'this.#shared?.setCosts(this.address, 0, 1000 / limits.bytes)',
      ],
    ],
  },
  {
    name: 'quota-follows-wall-clock',
    breaks: 'a step of the wall clock forgives the debt',
    failure: /the quota admits \d+ messages/,
    suits: BROKER_THREAD,
    edits: [
      [
        'packages/broker/src/service/common/quotas/quotas.ts',
        'clock.monotonicMs() + MAX_QUOTA_DELAY_MS',
        'clock.wallMs() - (meter.originMs ??= clock.wallMs() - clock.monotonicMs()) + 500',
      ],
    ],
  },
])
