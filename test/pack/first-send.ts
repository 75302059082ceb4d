/** What a new producer does: one route query and one send, neither of them repeated. */
import {
  parseJsonBody,
  type RemotingCommand,
  RequestCode,
  type TopicRouteData,
} from '@ringledger/protocol'
import { ask } from '../harness/name-server.ts'

export async function firstSend(
  nameServer: string,
  topic: string,
  routeTopic: string = topic,
): Promise<RemotingCommand> {
  const route = await ask(nameServer, {
    code: RequestCode.GET_ROUTEINFO_BY_TOPIC,
    ext: { topic: routeTopic },
  })
  const [broker] = (parseJsonBody(route.body) as unknown as TopicRouteData).brokerDatas
  const ext = { a: 'P', b: topic, c: 'TBW102', d: 1, e: 0, f: 0, g: Date.now(), h: 0, i: '' }
  const request = { code: RequestCode.SEND_MESSAGE_V2, ext, body: Buffer.from('first') }
  return await ask(broker?.brokerAddrs[0] ?? '', request)
}
