/** A producer and consumers in key order, for tests. A body's first letter is its message group. */
import { type RemotingCommand, RequestCode } from '@ringledger/protocol'
import type { NodeSettings } from '@ringledger/settings'
import type { TestBroker } from '../../../broker-agent-fake.ts'
import { type Popped, pop, popLeader } from '../pop-client-fake.ts'

/** Topic T has one queue, and consumer group G is ordered by key. */
export function keyLeader(
  t: { after(callback: () => void): void },
  bodies: string,
  settings: Partial<NodeSettings> = {},
): TestBroker {
  const broker = popLeader(t, settings, 1)
  setLevel(broker, 'key')
  for (const body of bodies.split(' ')) if (body !== '') sendKeyed(broker, body)
  return broker
}

export function setLevel(
  broker: TestBroker,
  level: string,
  more: object = {},
): RemotingCommand | undefined {
  const attributes = { '+order.level': level }
  const body = JSON.stringify({ groupName: 'G', consumeMessageOrderly: true, attributes, ...more })
  return broker.request({ code: RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, body })
}

export function sendKeyed(
  broker: TestBroker,
  body: string,
  key: string = body.charAt(0),
  tag = 'A',
  keyProperty = '__SHARDINGKEY',
): void {
  const ext = { a: 'P', b: 'T', c: 'TBW102', d: '4', e: '0', f: '0', g: '1', h: '0' }
  const i = `UNIQ_KEY\u0001${body}\u0002TAGS\u0001${tag}\u0002${keyProperty}\u0001${key}\u0002`
  const response = broker.request({ code: RequestCode.SEND_MESSAGE_V2, ext: { ...ext, i }, body })
  if (response?.code !== 0) throw new Error(`not sent: ${response?.remark}`)
}

export function popKeys(broker: TestBroker, more: Readonly<Record<string, string>> = {}): Popped[] {
  return pop(broker, { order: 'true', ...more })
}

export function bodiesOf(popped: readonly { readonly text: string }[]): string {
  return popped.map(({ text }) => text).join(' ')
}

/** The replica crashes, and leads the next term. */
export function failOver(broker: TestBroker): void {
  const { term } = broker.agent.context.role
  broker.restart(false)
  broker.lead(term + 1)
  broker.connect(1)
}
