/** Producers and consumers that speak remoting, and follow routes as the Java and Go clients do. */

import {
  decodeMessage,
  type RemotingCommand,
  RequestCode,
  ResponseCode,
} from '@ringledger/protocol'
import { type Ask, type Fields, POLL_MS, type Request, SimClient } from '../../clients/client.ts'
import { liteSubscription, pop, popLite } from '../../clients/pop-consumer.ts'
import { checkedHalfOf, endOf, halfOf, producerHeartbeat, sendOf } from '../../clients/producer.ts'
import { consumerHeartbeat } from '../../clients/push-consumer.ts'
import { PushQueue } from '../../clients/push-queue.ts'
import { ensure } from '../../failure.ts'
import type { BrokerGroup } from '../broker-group.ts'
import { nameOf } from '../history.ts'
import { mayBeStored } from '../producers.ts'
import { pick } from '../settings.ts'
import { type Message, Readers, Routed } from './deliveries.ts'
import type { Outside } from './outside.ts'
import { CachedRoute, type Queue } from './routes.ts'

export const CHATS: readonly string[] = ['chat0', 'chat1', 'chat2']
export const PLAIN_KINDS: readonly string[] = ['plain', 'timer', 'plain', 'commit', 'rollback']
const HEARTBEAT_MS = 2_500
const LONG_TIMER_MS = 25_000

export function startRemotingClients(world: Outside): void {
  const pulled: string[] = []
  if (world.has('marked')) {
    startKeyed(world, 'java', Routed.MARKED)
    startKeyed(world, 'go', Routed.MARKED)
    pulled.push(Routed.MARKED)
  }
  if (world.has('listed')) {
    startKeyed(world, 'java', Routed.LISTED)
    pulled.push(Routed.LISTED)
  }
  if (world.has('plain')) {
    startPlain(world)
    startPopping(world)
    pulled.push(Routed.PLAIN)
  }
  if (pulled.length > 0) startPulling(world, pulled)
}

/** It alternates between the routes of both name servers, as a producer does that is restarted. */
function startKeyed(world: Outside, language: 'java' | 'go', topic: string): void {
  const client = new SimClient(world, `${language}${topic}`)
  const routes = [0, 1].map((at) => {
    return new CachedRoute(world, new SimClient(world, `${client.name}${at}`), topic)
  })
  world.produce(client, topic, async (message, key) => {
    const route = pick(world.random, routes)
    const { queues, isSound } = route.writable(language)
    // No outage shortens an `orderTopicConf`, so it lacks a broker group only if it is outdated.
    const unknown = [...world.added].find((name) => queues.every((one) => one.brokerName !== name))
    const isEarly = topic === Routed.LISTED && isSound && unknown !== undefined
    ensure(!isEarly, `spread has resumed sends before ${client.name} knows ${unknown}`)
    await send(client, message, route, queues[(key * 5 + 3) % queues.length], isSound, {})
  })
}

function startPlain(world: Outside): void {
  const client = new SimClient(world, 'plainProducer')
  const route = new CachedRoute(world, client, Routed.PLAIN)
  const end = ({ name, kind }: Message, half: Fields, brokerName: string) => {
    return client.ask(
      endOf(name, kind === 'commit', half, 'Shop'),
      name,
      route.leaderOf(brokerName),
    )
  }
  keepAlive(world, client, [route], producerHeartbeat(client.name, 'Shop'))
  client.onRequest = (command) => {
    if (command.code !== RequestCode.CHECK_TRANSACTION_STATE) return
    const message = world.deliveries.named(nameOf(decodeMessage(command.body, 0)))
    client.run(() => end(message, checkedHalfOf(command), command.ext.bname ?? ''))
  }
  const attempt = async (message: Message): Promise<void> => {
    const { queues, isSound } = route.writable('java')
    const queue = pick(world.random, queues)
    const isHalf = message.kind === 'commit' || message.kind === 'rollback'
    const properties = {
      ...(isHalf && { TRAN_MSG: 'true', PGROUP: 'Shop' }),
      ...(message.kind === 'timer' && { TIMER_DELAY_MS: pick(world.random, ['300', '7000']) }),
    }
    const sentMs = world.loop.nowMs
    const response = await send(client, message, route, queue, isSound, properties)
    if (response && message.kind === 'timer') world.deliveries.onDelayStored(message, sentMs)
    if (response === undefined || !isHalf || client.misbehaves(0.3)) return
    await end(message, halfOf(response), queue.brokerName)
  }
  world.produce(client, Routed.PLAIN, attempt, PLAIN_KINDS)
}

/** Stores a timer message on this broker group that outlasts all else that `drain` waits for. */
export async function sendLongTimer(world: Outside, group: BrokerGroup): Promise<void> {
  const message = world.deliveries.create(Routed.PLAIN, 'timer')
  const request = requestOf(message, 0, { TIMER_DELAY_MS: `${LONG_TIMER_MS}` })
  await new SimClient(group, 'timerProducer').insist(request, message.name)
  message.isAcknowledged = true
}

function requestOf(
  { name, topic }: Message,
  queueId: number,
  properties: Readonly<Record<string, string>>,
): Request {
  const draft = { body: name, properties: { UNIQ_KEY: name, ...properties } }
  return sendOf(topic, [draft], { a: 'Shop', e: queueId })
}

/** Returns the response if it acknowledges the message. */
export async function send(
  client: SimClient,
  message: Message,
  route: CachedRoute,
  queue: Queue | undefined,
  isSound: boolean,
  properties: Readonly<Record<string, string>>,
): Promise<RemotingCommand | undefined> {
  const address = queue && route.leaderOf(queue.brokerName)
  if (queue === undefined || address === undefined) return undefined
  const { name, hadBadRoute } = message
  const request = requestOf(message, queue.queueId, properties)
  // A consumer can have the message before its producer has the response.
  message.hadBadRoute ||= !isSound
  const response = await client.ask(request, `${name} to ${queue.queueId}`, address)
  if (response === undefined || mayBeStored(response)) message.isUncertain = true
  else if (response.code === ResponseCode.SUCCESS) message.isAcknowledged = true
  else message.hadBadRoute = hadBadRoute
  return message.isAcknowledged ? response : undefined
}

export function keepAlive(
  world: Outside,
  client: SimClient,
  routes: readonly CachedRoute[],
  heartbeat: Request,
): void {
  client.heartbeat = heartbeat
  client.run(async () => {
    while (world.phase !== 'idle') {
      const leaders = new Set(routes.flatMap((route) => route.leaders))
      await Promise.all([...leaders].map((address) => client.ask(heartbeat, '', address)))
      await client.pause(HEARTBEAT_MS)
    }
  })
}

/** Runs `round` again and again for each queue, or each broker group, that a route has shown. */
function follow(
  world: Outside,
  client: SimClient,
  route: CachedRoute,
  per: 'queue' | 'broker group',
  roundOf: (queue: Queue) => (ask: Ask) => Promise<void>,
): void {
  const known = new Set<string>()
  const start = (queue: Queue): void => {
    const round = roundOf(queue)
    client.run(async () => {
      while (world.phase !== 'idle') {
        const address = route.leaderOf(queue.brokerName)
        if (address !== undefined) await round(client.askAt(address))
        await world.dawdle(client)
      }
    })
  }
  client.run(async () => {
    while (world.phase !== 'idle') {
      for (const queue of route.readable) {
        const key = per === 'queue' ? `${queue.brokerName} ${queue.queueId}` : queue.brokerName
        if (known.size < known.add(key).size) start(queue)
      }
      await client.pause(200)
    }
  })
}

/** A push consumer that starts from the last offset where the broker names none. */
function startPulling(world: Outside, topics: readonly string[]): void {
  const client = new SimClient(world, 'puller')
  const routes = topics.map((topic) => {
    const route = new CachedRoute(world, client, topic)
    follow(world, client, route, 'queue', (queue) => pullsOf(world, topic, queue))
    return route
  })
  const subscriber = { group: Readers.PULL, topics, from: 'LAST' } as const
  keepAlive(world, client, routes, consumerHeartbeat(client.name, subscriber))
}

function pullsOf({ deliveries }: Outside, topic: string, { brokerName, queueId }: Queue) {
  let askLeader: Ask
  const queue = new PushQueue(topic, queueId, {
    ...{ group: Readers.PULL, startsAt: 'max', filter: { expression: '*' } },
    ...{ batchSize: 8, pollMs: POLL_MS, pullsCommitFrom: 0 },
    ask: (request, about) => askLeader(request, about),
    listener(message) {
      deliveries.onDelivered(Readers.PULL, nameOf(message), brokerName, queueId)
    },
  })
  return async (ask: Ask): Promise<void> => {
    askLeader = ask
    if (!queue.isAssigned) await queue.assign()
    await queue.consumeBatch()
  }
}

function startPopping(world: Outside): void {
  const client = new SimClient(world, 'popper')
  const route = new CachedRoute(world, client, Routed.PLAIN)
  const fields = { consumerGroup: Readers.POP, topic: Routed.PLAIN, pollTime: POLL_MS }
  follow(world, client, route, 'broker group', ({ brokerName }) => async (ask) => {
    const invisibleTime = pick(world.random, [1_000, 1_000, 6_000])
    for (const popped of (await pop(ask, { ...fields, invisibleTime })).messages) {
      if (client.misbehaves(0.1)) continue
      world.deliveries.onDelivered(Readers.POP, popped.text, brokerName)
      await popped.ack()
    }
  })
}

export function startLiteConsumer(world: Outside): void {
  const client = new SimClient(world, 'liteConsumer')
  const route = new CachedRoute(world, client, Routed.LITE)
  const names = { consumerGroup: Readers.LITE, topic: Routed.LITE }
  const subscription = liteSubscription(client.name, names, 'COMPLETE_ADD', CHATS)
  let attempts = 0
  follow(world, client, route, 'broker group', ({ brokerName }) => async (ask) => {
    if ((await ask(subscription))?.code !== ResponseCode.SUCCESS) return
    const fields = { ...names, attemptId: attempts++, invisibleTime: 1_000, pollTime: POLL_MS }
    for (const popped of (await popLite(ask, client.name, fields)).messages) {
      world.deliveries.onDelivered(Readers.LITE, popped.text, brokerName)
      await popped.ack()
    }
  })
}
