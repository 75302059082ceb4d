/** New consumer groups pop and acknowledge the messages of all lite topics of a parent topic. */
import { RequestCode } from '@ringledger/protocol'
import { type Requester, withClient } from '../../../test/harness/queue-reads.ts'
import { accepted } from '../../../test/load/load.ts'
import type { KindBroker } from './broker.ts'
import { type Done, type Limit, newGroupName, within } from './visible.ts'

const POPS_IN_FLIGHT = 8
const TIMEOUT_MS = 120_000

export async function prepareLitePops(
  { address, access }: KindBroker,
  { topic, messages }: { readonly topic: string; readonly messages: number },
  limit: Limit,
): Promise<() => Promise<Done>> {
  // It loads the whole broker, which the other loads need not wait for.
  const lite = await import(
    '../../../packages/broker/src/service/consuming/lite/lite-client-fake.ts'
  )
  let acknowledged = 0
  const read = async (client: Requester, continuesAfter: (count: number) => boolean) => {
    const request = (init: Parameters<Requester['request']>[0]) => client.request(init, TIMEOUT_MS)
    const names = { consumerGroup: newGroupName(), topic }
    const attributes = { '+lite.bind.topic': topic, '+lite.sub.wildcard': 'true' }
    const body = Buffer.from(JSON.stringify({ groupName: names.consumerGroup, attributes }))
    accepted(await request({ code: RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, body }))
    const fields = { ...names, maxMsgNum: '32', invisibleTime: '600000' }
    const { code, ext = {} } = lite.popRequest(names.consumerGroup, fields)
    const end = acknowledged + messages
    do {
      const pops = Array.from({ length: POPS_IN_FLIGHT }, () => request({ code, ext }))
      const got = (await Promise.all(pops)).flatMap(lite.got)
      if (got.length === 0) throw new Error(`${end - acknowledged} lite messages were not popped`)
      const acks = got.map(({ receipt }) =>
        request({ code: RequestCode.ACK_MESSAGE, ext: { ...receipt, ...names } }).then(accepted),
      )
      await Promise.all(acks)
      acknowledged += got.length
    } while (acknowledged < end && continuesAfter(acknowledged))
  }
  return async () => {
    const [startMs, continuesAfter] = [performance.now(), within(limit)]
    do await withClient(address, (client) => read(client, continuesAfter), access)
    while (continuesAfter(acknowledged))
    const seconds = (performance.now() - startMs) / 1000
    return { messages: acknowledged, acknowledged, failed: 0, seconds }
  }
}
