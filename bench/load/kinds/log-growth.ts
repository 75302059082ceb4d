/** The bytes that consumers add to a leader's log, apart from the messages that were sent. */
import { ENTRY_HEADER_BYTES, RequestCode } from '@ringledger/protocol'
import { pullMessages, type Requester, withClient } from '../../../test/harness/queue-reads.ts'
import { accepted } from '../../../test/load/load.ts'
import type { KindBroker } from './broker.ts'
import { endsOf } from './visible.ts'

const TIMEOUT_MS = 30_000

/** The returned function ends the count. The `sent` messages have the size of `topic`'s newest. */
export async function startLogGrowth(
  { address, adminAccess }: KindBroker,
  topic: string,
): Promise<(sent: number) => Promise<number>> {
  const startBytes = await withClient(address, logBytes, adminAccess)
  const growthBytes = async (client: Requester, sent: number): Promise<number> =>
    (await logBytes(client)) - startBytes - (sent && sent * (await entryBytes(client, topic)))
  return (sent) => withClient(address, (client) => growthBytes(client, sent), adminAccess)
}

async function logBytes(client: Requester): Promise<number> {
  const response = await client.request({ code: RequestCode.GET_BROKER_RUNTIME_INFO }, TIMEOUT_MS)
  accepted(response)
  return Number(JSON.parse(response.body.toString()).table.commitLogMaxOffset)
}

async function entryBytes(client: Requester, topic: string): Promise<number> {
  const ends = await endsOf(client, topic)
  const end = Math.max(...ends)
  const place = { topic, queueId: ends.indexOf(end), queueOffset: end - 1 }
  const message = await pullMessages(client, { ...place, group: 'bench', maxMessages: 1 })
  return ENTRY_HEADER_BYTES + message.length
}
