/**
 * The habits of Java 5.2 on which the roster relies: a heartbeat on each new connection, and a
 * commit for each of its queues every 5 s. It reaches one address, and sends nothing else.
 */
import { RequestCode, RocketMqVersion } from '@ringledger/protocol'
import type { BrokerGroup } from '../broker/broker-group.ts'
import { SimClient } from '../clients/client.ts'
import { consumerHeartbeat } from '../clients/push-consumer.ts'
import { FEED } from './go-consumer.ts'

const COMMIT_MS = 5_000

export class JavaConsumer {
  readonly name: string
  readonly #client: SimClient
  #isRunning = true

  constructor(world: BrokerGroup, name: string, group: string, address: string, queueId?: number) {
    const client = new SimClient(world, name)
    this.name = name
    this.#client = client
    const heartbeat = consumerHeartbeat(name, { group, topics: [FEED] })
    Object.assign(client, { version: RocketMqVersion.V5_2_0, heartbeat })
    client.run(async () => {
      await client.ask(heartbeat, '', address)
      if (queueId === undefined) return
      const ext = { consumerGroup: group, topic: FEED, queueId, commitOffset: 0 }
      for (; this.#isRunning; await world.loop.pass(COMMIT_MS)) {
        await client.ask({ code: RequestCode.UPDATE_CONSUMER_OFFSET, ext }, '', address)
      }
    })
  }

  async kill(): Promise<void> {
    this.#isRunning = false
    await this.#client.disconnect()
  }
}
