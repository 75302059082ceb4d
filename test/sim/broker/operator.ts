/**
 * An administrator: creates what the clients need, then changes topics, consumer groups, users and
 * the membership while faults last. Owns the promises that an acknowledged change is in the tables,
 * and that a user has no permission that was never granted or has been revoked.
 */

import { formatProperties, RequestCode, ResponseCode } from '@ringledger/protocol'
import {
  ackRequest,
  poppedIn,
  popRequest,
} from '../../../packages/broker/src/service/consuming/pop/pop-client-fake.ts'
import { DOUBTED_SENDS } from '../../../packages/broker/src/shared/granted-sends.ts'
import type { BrokerStore } from '../../../packages/store/src/store/broker-store.ts'
import { type Request, SimClient } from '../clients/client.ts'
import { ensure } from '../failure.ts'
import { messagesIn, sendRequest } from '../requests.ts'
import type { Environment, Model } from './environment.ts'
import { PASSING, Topic } from './history.ts'
import { LITE_GROUP } from './ordered-consumers.ts'
import { ADMIN, APPLICATION, addressOf, pick } from './settings.ts'

const GROUPS = ['G', 'Pull', 'Stuck', 'Locking']
const WRITE_ONLY = 2
const ATTRIBUTES: Readonly<Record<string, string>> = {
  [Topic.ONCE]: '+store.once=true',
  [Topic.LITE]: '+message.type=LITE,+lite.topic.expiration=1440',
}
/** Low enough that sends are delayed and rejected, and that consumers wait. */
const QUOTAS = {
  topic: '+quota.send.messages=6',
  group: { '+quota.receive.messages': '20' },
  user: '+quota.send.messages=40,+quota.receive.bytes=64KiB',
}
/** Requests that only read. Messages that they return are checked; none may harm the broker. */
const QUERIES: readonly number[] = [
  RequestCode.GET_MAX_OFFSET,
  RequestCode.GET_MIN_OFFSET,
  RequestCode.SEARCH_OFFSET_BY_TIMESTAMP,
  RequestCode.GET_EARLIEST_MSG_STORETIME,
  RequestCode.QUERY_MESSAGE,
  RequestCode.VIEW_MESSAGE_BY_ID,
  RequestCode.GET_CONSUME_STATS,
  RequestCode.GET_TOPIC_STATS_INFO,
  RequestCode.GET_BROKER_RUNTIME_INFO,
  RequestCode.GET_BROKER_LITE_INFO,
  RequestCode.GET_PARENT_TOPIC_INFO,
  RequestCode.GET_LITE_TOPIC_INFO,
  RequestCode.GET_LITE_CLIENT_INFO,
  RequestCode.GET_LITE_GROUP_INFO,
]

export class Operator implements Model {
  readonly #world: Environment
  readonly #client: SimClient
  /** Whether a topic or consumer group must exist. Absent: a request had an unknown outcome. */
  readonly #exists = new Map<string, boolean>()
  #working = 0

  constructor(world: Environment) {
    this.#world = world
    this.#client = new SimClient(world, 'operator')
    if (world.scenario.hasUsers) this.#client.credentials = ADMIN
  }

  async setUp(): Promise<void> {
    const client = this.#client
    await this.admitApplications()
    await Promise.all([
      ...Object.values(Topic).map((topic) => client.insist(createTopic(topic, ATTRIBUTES[topic]))),
      ...GROUPS.map((groupName) => client.insist(createGroup(groupName))),
    ])
    await client.insist(createGroup(LITE_GROUP, { '+lite.bind.topic': Topic.LITE }))
    if (this.#world.scenario.hasQuotas) await this.#setQuotas()
    const { coldThresholdBytes } = this.#world.scenario
    if (coldThresholdBytes === 0) return
    const body = [...GROUPS, LITE_GROUP].map((group) => `${group}=${coldThresholdBytes}`).join('\n')
    await client.insist({ code: RequestCode.UPDATE_COLD_DATA_FLOW_CTR_CONFIG, ext: {}, body })
  }

  async #setQuotas(): Promise<void> {
    const client = this.#client
    await Promise.all([
      ...[Topic.MIXED, Topic.ONCE].map((topic) => client.insist(createTopic(topic, QUOTAS.topic))),
      ...GROUPS.map((groupName) => client.insist(createGroup(groupName, QUOTAS.group))),
    ])
    if (!this.#world.scenario.hasUsers) return
    await client.insist({ code: RequestCode.UPDATE_USER_QUOTA, ext: { attributes: QUOTAS.user } })
  }

  admitApplications(): Promise<void> {
    return this.admit(APPLICATION.accessKey, ['Topic:*', 'Group:*'])
  }

  async admit(username: string, resources: readonly string[]): Promise<void> {
    if (!this.#world.scenario.hasUsers) return
    await this.#createUser(username)
    await this.#client.insist(grant(username, resources))
  }

  start(): void {
    const { scenario } = this.#world
    this.#repeat(600, (round) => this.#useAndDelete(`${PASSING}${round}`))
    this.#repeat(300, () => this.#query())
    if (scenario.nodes > scenario.members) this.#repeat(1_000, () => this.#replaceMember())
    if (scenario.hasUsers) this.#repeat(1_000, (round) => this.#grantAndRevoke(`guest${round}`))
  }

  missing(): string | undefined {
    return this.#working > 0 ? 'the operator does not get its last response' : undefined
  }

  checkTables(replica: string, { state: { topics, groups }, queues }: BrokerStore): void {
    for (const [name, exists] of this.#exists) {
      const isThere = (name.endsWith('Group') ? groups : topics).has(name)
      ensure(isThere === exists, `${name} ${exists ? 'is lost' : 'is back'} on ${replica}`)
      ensure(
        exists || queues.maxOffset(name, 0) === 0,
        `the queue of ${name} is back on ${replica}`,
      )
    }
  }

  #repeat(pauseMs: number, work: (round: number) => Promise<void>): void {
    this.#working++
    this.#client.run(async () => {
      for (let round = 0; this.#world.phase === 'trouble'; round++) {
        await work(round)
        await this.#client.pause(pauseMs)
      }
      this.#working--
    })
  }

  async #succeeds(request: Request, about: string): Promise<boolean> {
    return (await this.#client.ask(request, about))?.code === ResponseCode.SUCCESS
  }

  async #useAndDelete(topic: string): Promise<void> {
    const group = `${topic}Group`
    const client = this.#client
    if (await this.#succeeds(createGroup(group), group)) this.#exists.set(group, true)
    const firstSend = plainSend(topic, 'first', { c: 'TBW102' })
    const creation = pick(this.#world.random, [createTopic(topic), firstSend])
    if (!(await this.#succeeds(creation, topic))) return
    this.#exists.set(topic, true)
    const queue = { consumerGroup: group, topic, queueId: 0 }
    const pop = { ...queue, maxMsgNums: 1, invisibleTime: 500, initMode: 0, order: false }
    const reset = { topic, group, timestamp: 0, isForce: true, queueId: 0, offset: 0 }
    const uses = [
      plainSend(topic, 'passing'),
      { code: RequestCode.POP_MESSAGE, ext: pop },
      { code: RequestCode.INVOKE_BROKER_TO_RESET_OFFSET, ext: reset },
    ]
    // A request that is still in flight could create what it names again.
    for (const use of uses) if ((await client.ask(use, topic)) === undefined) return
    if (this.#world.random() < 0.3) return
    const wasCreated = this.#exists.delete(group)
    this.#exists.delete(topic)
    const topicDeletion = { code: RequestCode.DELETE_TOPIC_IN_BROKER, ext: { topic } }
    const ext = { groupName: group, cleanOffset: true, force: true }
    const groupDeletion = { code: RequestCode.DELETE_SUBSCRIPTIONGROUP, ext }
    if (await this.#succeeds(topicDeletion, topic)) this.#exists.set(topic, false)
    if ((await this.#succeeds(groupDeletion, group)) && wasCreated) this.#exists.set(group, false)
  }

  async #query(): Promise<void> {
    const { random, loop, history } = this.#world
    const code = pick(random, QUERIES)
    const unit = pick(random, history.unitsOf(Topic.MIXED, 0))
    const isByTag = code === RequestCode.QUERY_MESSAGE && random() < 0.5
    const isLite = code >= RequestCode.GET_BROKER_LITE_INFO
    const ext = {
      ...{ topic: isLite ? Topic.LITE : Topic.MIXED, queueId: 0, consumerGroup: 'G' },
      ...{ parentTopic: Topic.LITE, liteTopic: pick(random, ['a', '']), group: LITE_GROUP },
      ...{ clientId: 'lite0', maxCount: 10, topK: 3, offset: unit?.position ?? 0 },
      ...{ key: `key-${unit?.sent?.name}`, maxNum: 8, beginTimestamp: 0 },
      ...{ endTimestamp: loop.wallMs(), timestamp: loop.wallMs() - 1_000 },
      ...(isByTag && { indexType: 'T', key: 'A' }),
    }
    const response = await this.#client.ask({ code, ext }, '', this.#client.anyReplica())
    if (response?.code !== ResponseCode.SUCCESS || unit === undefined) return
    if (code !== RequestCode.QUERY_MESSAGE && code !== RequestCode.VIEW_MESSAGE_BY_ID) return
    for (const message of messagesIn(response.body)) {
      const found = history.sentAs(message)
      const isWanted = isByTag ? found.properties.TAGS === 'A' : found === unit.sent
      ensure(isWanted, `a query for ${isByTag ? 'tag A' : unit.sent?.name} finds ${found.name}`)
    }
  }

  /** One step: adds the replica that is outside, promotes a learner, or removes a voter. */
  async #replaceMember(): Promise<void> {
    const { names, random, scenario } = this.#world
    const response = await this.#client.ask({ code: RequestCode.GET_MEMBERS })
    if (response?.code !== ResponseCode.SUCCESS) return
    const { members } = JSON.parse(response.body.toString()) as {
      members: { id: string; votes: boolean }[]
    }
    const outside = names.find((name) => !members.some(({ id }) => id === name))
    const learner = members.find(({ votes }) => !votes)?.id
    const id = outside ?? learner ?? pick(random, names)
    const change = id === outside ? 'add' : id === learner ? 'promote' : 'remove'
    const ext = { change, id, address: `${addressOf(scenario, names.indexOf(id))}:40911` }
    const request = { code: RequestCode.CHANGE_MEMBERS, ext }
    if (await this.#succeeds(request, `${change} ${id}`)) this.#world.count('memberChanges')
  }

  async #createUser(username: string): Promise<void> {
    const body = { password: `${username}-password` }
    const request = { code: RequestCode.AUTH_CREATE_USER, ext: { username }, body }
    // An earlier attempt may have created it.
    const found = { code: RequestCode.AUTH_GET_USER, ext: { username } }
    while (!(await this.#succeeds(request, username))) {
      if (((await this.#client.ask(found))?.body.length ?? 0) > 0) return
    }
  }

  async #grantAndRevoke(username: string): Promise<void> {
    const topic = `${PASSING}For${username}`
    const guest = new SimClient(this.#world, username)
    const sends = async (to: string): Promise<boolean> => {
      const request = plainSend(to, 'guest')
      return (await guest.ask(request, to))?.code === ResponseCode.SUCCESS
    }
    guest.credentials = { accessKey: username, secretKey: `${username}-password` }
    await this.#createUser(username)
    if (!(await this.#succeeds(createTopic(topic), topic))) return
    if (!(await this.#succeeds(grant(username, [`Topic:${topic}`, 'Group:*']), username))) return
    // A connection whose first send had no grant yet reaches the fast path only after so many.
    const count = username === 'guest0' ? DOUBTED_SENDS + 1 : 1
    await sends(topic)
    await Promise.all(Array.from({ length: count }, () => sends(topic)))
    // The tag of its messages has the same hash.
    ensure(!(await pops(guest, topic, 'G', 'Aa')), `${username} pops despite its filter`)
    await pops(guest, topic, 'Stuck', '*')
    if (await this.#succeeds(createTopic(topic, '', WRITE_ONLY), topic)) {
      ensure(!(await pops(guest, topic, 'Stuck', '*')), `${username} pops an unreadable topic`)
    }
    if (!(await this.#succeeds(createTopic(topic), topic))) return
    await pops(guest, topic, 'Stuck', '*')
    const waiting = pops(guest, topic, 'G', 'Late', 1_000)
    await guest.pause(20)
    const revocation = { code: RequestCode.AUTH_DELETE_ACL, ext: { subject: `User:${username}` } }
    if (!(await this.#succeeds(revocation, username))) return
    const hasPopped = await pops(guest, topic, 'Stuck', '*')
    ensure(!hasPopped, `${username} pops after its permission was revoked`)
    const late = plainSend(topic, 'late', {}, 'Late')
    await this.#client.ask(late, topic)
    ensure(!(await waiting), `a long poll of ${username} outlasts its permission`)
    ensure(!(await sends(topic)), `${username} sends after its permission was revoked`)
    ensure(!(await sends(Topic.MIXED)), `${username} sends without a permission`)
    await this.#client.ask({ code: RequestCode.AUTH_DELETE_USER, ext: { username } })
  }
}

/** Whether the client gets a message. */
async function pops(
  client: SimClient,
  topic: string,
  consumerGroup: string,
  exp: string,
  pollMs = 0,
) {
  const more = { topic, consumerGroup, exp, maxMsgNums: '1', invisibleTime: '1000' }
  const response = await client.ask(popRequest({ ...more, pollTime: String(pollMs) }))
  if (response?.code !== ResponseCode.SUCCESS) return false
  for (const one of poppedIn(response, topic)) await client.ask(ackRequest(one, consumerGroup))
  return true
}

export function createTopic(topic: string, attributes = '', perm = 6): Request {
  const ext = { topic, readQueueNums: 2, writeQueueNums: 2, perm, attributes }
  return { code: RequestCode.UPDATE_AND_CREATE_TOPIC, ext }
}

export function createGroup(groupName: string, attributes: object = {}): Request {
  return { code: RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, body: { groupName, attributes } }
}

function grant(username: string, resources: readonly string[]): Request {
  const entries = resources.map((resource) => ({ resource, actions: ['All'], decision: 'Allow' }))
  const body = { policies: [{ policyType: 'Custom', entries }] }
  return { code: RequestCode.AUTH_CREATE_ACL, ext: { subject: `User:${username}` }, body }
}

/** A message that no oracle of the producers tracks. */
export function plainSend(topic: string, body: string | Buffer, fields = {}, tag = 'BB'): Request {
  const i = formatProperties(
    new Map([
      ['UNIQ_KEY', topic],
      ['TAGS', tag],
    ]),
  )
  return sendRequest(topic, body, { a: 'Operator', i, ...fields })
}
