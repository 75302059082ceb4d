/** Consumers that outlive a promotion. Each push consumer finds the promoted site at another time. */

import { SimClient } from '../../clients/client.ts'
import { keepPopping } from '../../clients/pop-consumer.ts'
import { PushConsumer } from '../../clients/push-consumer.ts'
import { ORDERS, Reader, subscriberOf } from '../applications.ts'
import type { Environment } from '../environment.ts'
import { nameOf } from '../history.ts'
import { BROADCASTERS, type Orders } from './orders.ts'

export const POPPING = 'G'
/** After a promotion, a consumer waits up to so long for its routes, or for its database. */
const RECOVERY_MS = 5_000

/** Requests are what a run costs, so a broker group has a sample of the kinds of consumers. */
export function startConsumers(world: Environment, orders: Orders): void {
  const { random, scenario } = world
  if (scenario.group === 0) {
    const consume = orders.addRecipient(Reader.PUSH)
    for (const name of ['billing0', 'billing1']) {
      startPushing(world, orders, Reader.PUSH, name, consume)
    }
  }
  if (random() < 0.5) {
    for (const name of BROADCASTERS) {
      startPushing(world, orders, Reader.BROADCAST, name, orders.addRecipient(name))
    }
    return
  }
  const [consume, order] = [orders.addRecipient(POPPING), random() < 0.5]
  // Receipts of the lost log reach the promoted site, because acknowledgements are repeated.
  const fields = { consumerGroup: POPPING, topic: ORDERS, order, invisibleTime: 1_500 }
  for (const name of ['popper0', 'popper1']) {
    const client = new SimClient(world, name)
    client.run(() => keepPopping(client, fields, () => world.phase !== 'idle', consume))
  }
}

function startPushing(
  world: Environment,
  orders: Orders,
  group: string,
  name: string,
  consume: (name: string) => void,
): void {
  const client = new SimClient(world, name)
  const subscriber = subscriberOf(group)
  /** With a delay, it waits from a disaster until that long after the promotion. */
  const waits = (delayMs: number) => () =>
    delayMs > 0 && world.loop.nowMs <= orders.promotedMs + delayMs
  // The first one prefetches while its application still recovers, and the second finds it so.
  const isFirst = name.endsWith('0')
  new PushConsumer(client, subscriber, {
    isRunning: () => world.phase !== 'idle',
    isCutOff: waits(isFirst ? 0 : (0.3 + 0.4 * world.random()) * RECOVERY_MS),
    isBlocked: waits(isFirst && world.random() < 0.8 ? RECOVERY_MS : 0),
    crashRate: subscriber.broadcasts ? 0.1 : 0.02,
    async listener(message, queue) {
      // A retry that the old site accepts is lost with it, so none is tried in a split.
      const fails = !subscriber.broadcasts && !orders.isSplit && client.misbehaves(0.15)
      const isSentBack = fails && (await queue.sendBack(message, 1)) && !orders.isSplit
      if (!isSentBack) consume(nameOf(message))
    },
  }).start()
}
