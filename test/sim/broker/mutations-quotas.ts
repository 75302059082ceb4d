/** A deliberate bug for each invariant of docs/design/quotas.md, in its order. */
import { sourcePath } from './limits.ts'
import type { BrokerMutation, Suits } from './mutation-types.ts'
import { FIRST_QUOTA_SEED } from './settings.ts'

const QUOTAS = 'service/quotas/quotas.ts'
const SEND = 'service/send/send.ts'
/** Without the module, the broker thread decides every send. */
const BROKER_THREAD: Suits = (seed) => !seed.usesWebAssembly && seed.nodes === 1
const MODULE: Suits = (seed) => seed.usesWebAssembly && seed.nodes === 1

function bug(
  name: string,
  breaks: string,
  [path, find, replace]: readonly [string, string, string],
  failure: RegExp,
  suits: Suits = BROKER_THREAD,
): BrokerMutation {
  const file = sourcePath(path)
  return { name, breaks, file, find, replace, failure, suits, seeds: 10, from: FIRST_QUOTA_SEED }
}

export const QUOTA_MUTATIONS: readonly BrokerMutation[] = [
  bug(
    'quota-never-rejects',
    'a burst is admitted, however deep the meter is in debt',
    [QUOTAS, '!role.serving', 'true'],
    /the quota admits \d+ messages/,
  ),
  {
    ...bug(
      'quota-checked-late',
      'a rejected send is stored',
      [SEND, 'context.store.quotas.checkSend(send.topic, request)', 'undefined'],
      /stored|times/,
    ),
    others: [
      {
        file: sourcePath(SEND),
        find: 'sendMessage(pending, request, context)',
        replace: `(sendMessage(pending, request, context),
          context.store.quotas.checkSend(send.topic, request))`,
      },
    ],
  },
  bug(
    'quota-delay-unbounded',
    'the success of a large message waits until all its cost is paid',
    [QUOTAS, 'Math.min(dueMs, nowMs + MAX_QUOTA_DELAY_MS)', 'dueMs'],
    /a success is delayed by/,
  ),
  bug(
    'quota-saves-nothing',
    'an idle quota delays a burst of less than a second',
    [
      'service/quotas/meter.ts',
      'spend(this.#spentUntilMs, nowMs, costMs, QUOTA_BURST_MS)',
      'spend(this.#spentUntilMs, nowMs, costMs, 0)',
    ],
    /within their quota are throttled/,
  ),
  bug(
    'throttled-pull-skips',
    'a pull that a quota has held continues behind its message',
    [
      'service/pull/pull.ts',
      'responseTo(context, checked, code, remark, checked.pull.queueOffset)',
      'responseTo(context, checked, code, remark, checked.pull.queueOffset + 1)',
    ],
    /skips|never/,
  ),
  bug(
    'retries-charged',
    'the send that replaces a failed send-back counts against its user',
    [QUOTAS, 'isRetryTopic(topic)', 'false'],
    /is charged for/,
    (seed) => seed.hasUsers && seed.nodes === 1,
  ),
  bug(
    'module-ignores-message-rate',
    'the module admits what the broker thread would reject',
    [
      'service/quotas/meter.ts',
      'this.#shared?.setCosts(this.address, 1000 / limits.messages, 1000 / limits.bytes)',
      'this.#shared?.setCosts(this.address, 0, 1000 / limits.bytes)',
    ],
    /the quota admits \d+ messages/,
    MODULE,
  ),
  bug(
    'quota-follows-wall-clock',
    'a step of the wall clock forgives the debt',
    [
      QUOTAS,
      'clock.monotonicMs() + MAX_QUOTA_DELAY_MS',
      'clock.wallMs() - (meter.originMs ??= clock.wallMs() - clock.monotonicMs()) + 500',
    ],
    /the quota admits \d+ messages/,
  ),
]
