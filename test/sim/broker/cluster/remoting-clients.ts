/** Producers and consumers that speak remoting, and follow routes as the Java and Go clients do. */

import {
  decodeMessage,
  formatProperties,
  parseOffsetMessageId,
  type RemotingCommand,
  RequestCode,
  ResponseCode,
} from '@ringledger/protocol'
import * as lite from '../../../../packages/broker/src/service/consuming/lite/lite-client-fake.ts'
import * as pop from '../../../../packages/broker/src/service/consuming/pop/pop-client-fake.ts'
import { ensure } from '../../failure.ts'
import { messagesIn, pullFields, sendRequest } from '../../requests.ts'
import type { BrokerGroup } from '../broker-group.ts'
import { POLL_MS, type Request, SimClient } from '../client.ts'
import { nameOf } from '../history.ts'
import { mayBeStored } from '../producers.ts'
import { pick } from '../settings.ts'
import { type Message, Readers, Routed } from './deliveries.ts'
import type { Outside } from './outside.ts'
import { CachedRoute, type Queue } from './routes.ts'

export const CHATS: readonly string[] = ['chat0', 'chat1', 'chat2']
export const PLAIN_KINDS: readonly string[] = ['plain', 'timer', 'plain', 'commit', 'rollback']
const Flag = { PREPARED: 4, COMMIT: 8, ROLLBACK: 12 } as const
const SUSPEND_WITH_SUBSCRIPTION = 6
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
  const end = ({ name, kind }: Message, half: Request['ext'], brokerName: string) => {
    const commitOrRollback = kind === 'commit' ? Flag.COMMIT : Flag.ROLLBACK
    const ext = { producerGroup: 'Shop', msgId: name, commitOrRollback, ...half }
    return client.ask({ code: RequestCode.END_TRANSACTION, ext }, name, route.leaderOf(brokerName))
  }
  keepAlive(world, client, [route], { producerDataSet: [{ groupName: 'Shop' }] })
  client.onRequest = ({ code, ext, body }) => {
    if (code !== RequestCode.CHECK_TRANSACTION_STATE) return
    const { tranStateTableOffset = '', commitLogOffset = '', bname = '' } = ext
    const half = { tranStateTableOffset, commitLogOffset, fromTransactionCheck: true }
    client.run(() => end(world.deliveries.named(nameOf(decodeMessage(body, 0))), half, bname))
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
    const commitLogOffset = parseOffsetMessageId(response.ext.msgId as string).physicalOffset
    const tranStateTableOffset = response.ext.queueOffset as string
    await end(message, { tranStateTableOffset, commitLogOffset }, queue.brokerName)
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
  const i = formatProperties(new Map(Object.entries({ UNIQ_KEY: name, ...properties })))
  const f = properties.TRAN_MSG === undefined ? 0 : Flag.PREPARED
  return sendRequest(topic, name, { a: 'Shop', e: queueId, f, i })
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
  data: object,
): void {
  const heartbeat = { code: RequestCode.HEART_BEAT, body: { clientID: client.name, ...data } }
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
  roundOf: (queue: Queue) => (address: string) => Promise<void>,
): void {
  const known = new Set<string>()
  const start = (queue: Queue): void => {
    const round = roundOf(queue)
    client.run(async () => {
      while (world.phase !== 'idle') {
        const address = route.leaderOf(queue.brokerName)
        if (address !== undefined) await round(address)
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
    follow(world, client, route, 'queue', (queue) => pullsOf(world, client, topic, queue))
    return route
  })
  const consumer = {
    groupName: Readers.PULL,
    consumeType: 'CONSUME_PASSIVELY',
    messageModel: 'CLUSTERING',
    consumeFromWhere: 'CONSUME_FROM_LAST_OFFSET',
    subscriptionDataSet: topics.map((topic) => ({ topic, subString: '*', subVersion: 0 })),
  }
  keepAlive(world, client, routes, { consumerDataSet: [consumer] })
}

function pullsOf(world: Outside, client: SimClient, topic: string, { brokerName, queueId }: Queue) {
  const queue = { consumerGroup: Readers.PULL, topic, queueId }
  const about = `${topic}/${queueId}`
  let offset = -1
  return async (address: string): Promise<void> => {
    const ask = (code: number, more = {}) => {
      return client.ask({ code, ext: { ...queue, ...more } }, `${about} at ${offset}`, address)
    }
    if (offset < 0) {
      let response = await ask(RequestCode.QUERY_CONSUMER_OFFSET)
      const isNew = response?.code === ResponseCode.QUERY_NOT_FOUND
      if (isNew) response = await ask(RequestCode.GET_MAX_OFFSET)
      if (response?.code !== ResponseCode.SUCCESS) return
      offset = Number(response.ext.offset)
    }
    const response = await ask(
      RequestCode.PULL_MESSAGE,
      pullFields({
        ...{ queueOffset: offset, commitOffset: offset, maxMsgNums: 8 },
        ...{ sysFlag: SUSPEND_WITH_SUBSCRIPTION | 1, suspendTimeoutMillis: POLL_MS },
      }),
    )
    if (response?.ext.nextBeginOffset === undefined) return
    for (const message of messagesIn(response.body)) {
      world.deliveries.onDelivered(Readers.PULL, nameOf(message), brokerName, queueId)
    }
    offset = Number(response.ext.nextBeginOffset)
  }
}

function startPopping(world: Outside): void {
  const client = new SimClient(world, 'popper')
  const route = new CachedRoute(world, client, Routed.PLAIN)
  const fields = { consumerGroup: Readers.POP, topic: Routed.PLAIN, pollTime: `${POLL_MS}` }
  follow(world, client, route, 'broker group', ({ brokerName }) => async (address) => {
    const invisibleTime = pick(world.random, ['1000', '1000', '6000'])
    const response = await client.ask(pop.popRequest({ ...fields, invisibleTime }), '', address)
    if (response?.code !== ResponseCode.SUCCESS) return
    for (const popped of pop.poppedIn(response, Routed.PLAIN)) {
      if (client.misbehaves(0.1)) continue
      world.deliveries.onDelivered(Readers.POP, popped.text, brokerName)
      const topic = popped.topic.replace('%RETRY%G', `%RETRY%${Readers.POP}`)
      await client.ask(pop.ackRequest({ ...popped, topic }, Readers.POP), popped.text, address)
    }
  })
}

export function startLiteConsumer(world: Outside): void {
  const client = new SimClient(world, 'liteConsumer')
  const route = new CachedRoute(world, client, Routed.LITE)
  const names = { consumerGroup: Readers.LITE, topic: Routed.LITE }
  const whose = { clientId: client.name, group: Readers.LITE, topic: Routed.LITE }
  const subscriptionSet = [{ ...whose, action: 'COMPLETE_ADD', liteTopicSet: CHATS }]
  const subscription = { code: RequestCode.LITE_SUBSCRIPTION_CTL, body: { subscriptionSet } }
  let attempts = 0
  follow(world, client, route, 'broker group', ({ brokerName }) => async (address) => {
    if ((await client.ask(subscription, '', address))?.code !== ResponseCode.SUCCESS) return
    const times = { attemptId: `${attempts++}`, invisibleTime: '1000', pollTime: `${POLL_MS}` }
    const request = lite.popRequest(client.name, { ...names, ...times })
    const response = await client.ask(request, '', address)
    if (response?.code !== ResponseCode.SUCCESS) return
    for (const { text, receipt } of lite.got(response)) {
      world.deliveries.onDelivered(Readers.LITE, text, brokerName)
      const ack = { code: RequestCode.ACK_MESSAGE, ext: { ...receipt, ...names } }
      await client.ask(ack, text, address)
    }
  })
}
