/** Creates many topics with requests to the broker. */
import { topicRequest } from '../../test/harness/name-server.ts'
import { type Access, type Requester, withClient } from '../../test/harness/queue-reads.ts'
import { accepted } from '../../test/load/load.ts'

const AT_A_TIME = 32
const TIMEOUT_MS = 20_000

/** @throws Error when the broker rejects a topic. */
export async function createTopics(
  address: string,
  topics: readonly string[],
  queues: number,
  attributes = '',
  access?: Access,
): Promise<void> {
  const create = async (client: Requester): Promise<void> => {
    for (let at = 0; at < topics.length; at += AT_A_TIME) {
      const some = topics
        .slice(at, at + AT_A_TIME)
        .map((one) => topicRequest(one, queues, attributes))
      await Promise.all(some.map((request) => client.request(request, TIMEOUT_MS).then(accepted)))
    }
  }
  await withClient(address, create, access)
}
