/**
 * A long run that times Java clients when a site vanishes without resets:
 *
 *   vanishing.ts promotion     the primary site vanishes, and the standby site is promoted
 *   vanishing.ts switchovers   the former primary site vanishes within 4 s of each switchover;
 *                              ends after --attempts (20), or starts none after --seconds
 *
 * It prints each client's longest pause in seconds, and exits with 1 if one has not resumed after
 * 3 minutes.
 */
import { EventEmitter, once } from 'node:events'
import { parseArgs } from 'node:util'
import type { RaftGroupView, ReplicaView } from '@ringledger/engine/membership-steps'
import type { RemotingClient } from '@ringledger/network'
import { parseJsonBody, RequestCode, signed } from '@ringledger/protocol'
import { eventually } from '../harness/eventually.ts'
import { topicRequest } from '../harness/name-server.ts'
import { newClient } from '../harness/queue-reads.ts'
import { accepted } from '../load/load.ts'
import { sendRequest } from '../load/load-message.ts'
import { classPathsOf, JVM_OPTIONS } from './applications.ts'
import { guide, type SiteLab, withSiteLab } from './lab.ts'
import { EAST, SITES, type Site, WEST } from './sites.ts'

const KEYS = ['k0', 'k1']
const FEED_INTERVAL_MS = 1_000
const LIMIT_MS = 180_000
const TIMEOUT_MS = 3_000
const GRPC_KINDS = ['grpc-producer', 'grpc-push', 'grpc-fifo', 'grpc-keyed']
const REMOTING_KINDS = ['remoting-producer', 'remoting-push', 'remoting-orderly']

/** The pauses as last seen, for a run that is interrupted. */
let pending = ''

/** The clients of Fleet.java. Consumers read a feed of this process, so they need no other client. */
class Fleet {
  /** Emits `round` when the feed sends a message of every key. */
  readonly rounds: EventEmitter = new EventEmitter()
  readonly #lab: SiteLab
  readonly #names: readonly string[]
  /** By `NAME KEY`: the times of each message that it has received, or sent. */
  readonly #events = new Map<string, { sentMs: number; atMs: number }[]>()
  #stopFeed = async (): Promise<void> => {}

  constructor(lab: SiteLab, kinds: readonly string[], count: number) {
    this.#lab = lab
    this.#names = Array.from({ length: count }, (_, at) =>
      kinds.map((one) => `${one}-${at}`),
    ).flat()
  }

  /** Clients fetch routes every 30 s from their start, which `spreadMs` staggers. */
  async start(sites: readonly Site[], spreadMs: number): Promise<void> {
    const lab = this.#lab
    await lab.askLeaders(sites[0], [
      topicRequest('feed', KEYS.length, '+message.type=FIFO'),
      topicRequest('sink', 1, '+message.type=NORMAL'),
      ...this.#names.filter((name) => !name.includes('producer')).map(consumerGroupRequest),
    ])
    await this.feed(sites[0])
    const servers = {
      remoting: sites.flatMap(({ brokers }) => brokers.map((host) => `${host}:9876`)),
      grpc: sites.map(({ balancer }) => `${balancer}:10901`),
    }
    for (const [protocol, addresses] of Object.entries(servers)) {
      const names = this.#names.filter((name) => name.startsWith(protocol))
      if (names.length === 0) continue
      const java = ['java', ...JVM_OPTIONS, '-Xmx256m', `-Duser.home=${lab.path(protocol)}`]
      const args = [
        addresses.join(';'),
        ...Object.values(lab.access.credentials),
        `${spreadMs}`,
        ...names,
      ]
      const words = [...java, '-cp', CLASS_PATHS[protocol], 'Fleet', ...args]
      lab.spawn(WEST.client, protocol, words, (line) => {
        const [name, key, sentMs] = line.split(' ')
        const events = this.#events.getOrInsert(`${name} ${key}`, [])
        events.push({ sentMs: Number(sentMs), atMs: Date.now() })
      })
    }
    await this.pauses(Date.now())
    // Without the backlog of their start.
    await this.pauses(Date.now())
  }

  /** Moves the feed to the leader in that site, or stops it. */
  async feed(site?: Site): Promise<void> {
    await this.#stopFeed()
    if (site === undefined) return
    let [connected, isStopped] = [this.#connect(site), false]
    await connected
    const close = (one: typeof connected) => one.then((client) => client.close()).catch(() => {})
    const { credentials } = this.#lab.access
    const timer = setInterval(() => {
      for (const [queueId, key] of KEYS.entries()) {
        const body = Buffer.from(`${key} ${Date.now()}`)
        const request = sendRequest('feed', queueId, body, `__SHARDINGKEY\u0001${key}\u0002`)
        const used = connected
        used
          .then((client) => client.request(signed(request, credentials), TIMEOUT_MS))
          .then(accepted)
          .catch(() => {
            // The leader may have changed.
            if (isStopped || used !== connected) return
            void close(used)
            connected = this.#connect(site)
          })
      }
      this.rounds.emit('round')
    }, FEED_INTERVAL_MS).unref()
    this.#stopFeed = async () => {
      clearInterval(timer)
      isStopped = true
      await close(connected)
    }
  }

  async #connect(site: Site): Promise<RemotingClient> {
    const connect = async (): Promise<RemotingClient> => {
      const client = newClient(this.#lab.access, TIMEOUT_MS)
      await client.connect((await this.#lab.leaders(site))[0])
      return client
    }
    return await eventually(connect, { what: 'the leader for the feed' })
  }

  /** Waits until each client has sent a new message, or has received one of every key. */
  pauses(sinceMs: number): Promise<string> {
    const look = async (): Promise<string> => {
      const pauses = this.#names.map((name) => {
        const keys = name.includes('producer') ? ['sent'] : KEYS
        const pauseMs = Math.max(...keys.map((key) => this.#pauseMs(`${name} ${key}`, sinceMs)))
        return `${name}=${Math.ceil(pauseMs / 1_000)}`
      })
      pending = pauses.join(' ')
      if (pending.includes('Infinity')) throw new Error(pending)
      return pending
    }
    return eventually(look, { what: 'all clients', limitMs: LIMIT_MS })
  }

  /** The longest time without a message until the first new one. Reading a backlog is no pause. */
  #pauseMs(stream: string, sinceMs: number): number {
    let [lastMs, longestMs] = [sinceMs, 0]
    for (const { sentMs, atMs } of this.#events.get(stream) ?? []) {
      if (atMs < sinceMs) continue
      longestMs = Math.max(longestMs, atMs - lastMs)
      lastMs = atMs
      if (sentMs > sinceMs) return longestMs
    }
    return Number.POSITIVE_INFINITY
  }
}

function consumerGroupRequest(groupName: string) {
  const config = {
    groupName,
    consumeMessageOrderly: /fifo|keyed/.test(groupName),
    attributes: groupName.includes('keyed') ? { '+order.level': 'key' } : {},
  }
  const body = Buffer.from(JSON.stringify(config))
  return { code: RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, body }
}

async function setUp(lab: SiteLab, sites: readonly Site[]): Promise<void> {
  const [east, west] = sites
  await lab.run(
    east.brokers[0],
    `ringledger configure ${east.brokers.join(' ')} --site east --load-balancer ${east.balancer} ` +
      `--standby ${west.brokers} --standby-site west --standby-load-balancer ${west.balancer} --dir /root/sites`,
  )
  for (const site of sites) lab.install(site)
  await Promise.all(sites.map((site) => lab.start(site)))
  await lab.leaders(east)
  await lab.run(west.brokers[0], guide('Starting replication'))
}

async function promotion(lab: SiteLab): Promise<void> {
  await setUp(lab, SITES)
  const fleet = new Fleet(lab, [...REMOTING_KINDS, ...GRPC_KINDS], 3)
  await fleet.start(SITES, 30_000)
  await fleet.feed()
  lab.network.vanish(EAST)
  const lostMs = Date.now()
  await lab.run(WEST.brokers[0], guide('After a disaster'))
  const promotedMs = Date.now()
  const [times] = await Promise.all([fleet.pauses(promotedMs), fleet.feed(WEST)])
  console.log(`promoted ${promotedMs - lostMs} ms after the loss; from then: ${times}`)
  await fleet.feed()
}

async function switchovers(lab: SiteLab, count: number, seconds: number): Promise<void> {
  const sites = SITES.map((site) => ({ ...site, brokers: site.brokers.slice(0, 1) }))
  await setUp(lab, sites)
  const fleet = new Fleet(lab, ['grpc-fifo', 'grpc-keyed'], 2)
  await fleet.start(sites, 8_000)
  for (let attempt = 1; attempt <= count && process.uptime() < seconds; attempt++) {
    const [site, former] = [sites[attempt % 2], sites[1 - (attempt % 2)]]
    await lab.run(site.brokers[0], `mqadmin site switchover --to ${site.name}`)
    const switchedMs = Date.now()
    await fleet.feed(site)
    for (let round = 0; round < attempt % 4; round++) await once(fleet.rounds, 'round')
    const delayMs = Date.now() - switchedMs
    lab.network.vanish(former)
    const lost = new Date()
    const times = await fleet.pauses(lost.getTime())
    console.log(`${lost.toISOString()} ${former.name} vanished after ${delayMs} ms: ${times}`)
    lab.network.reappear(former)
    await awaitReplication(lab, site)
  }
  await fleet.feed()
}

async function awaitReplication(lab: SiteLab, site: Site): Promise<void> {
  const [leader] = await lab.leaders(site)
  const isComplete = async (): Promise<true | undefined> => {
    const { body } = await lab.ask(leader, { code: RequestCode.GET_MEMBERS })
    const { members } = parseJsonBody(body) as RaftGroupView
    const isFit = (one: ReplicaView) => one.connected && one.replicating !== false && !one.degraded
    return members.every(isFit) || undefined
  }
  await eventually(isComplete, { what: 'the return of the other site', pauseMs: 1_000 })
}

const CLASS_PATHS = classPathsOf('Fleet')
const { positionals, values } = parseArgs({
  allowPositionals: true,
  options: {
    attempts: { type: 'string', default: '20' },
    seconds: { type: 'string', default: 'Infinity' },
  },
})
process.once('SIGINT', () => {
  console.log(`${new Date().toISOString()} interrupted at: ${pending}`)
  // The lab removes its namespaces at the exit.
  process.exit(130)
})
if (positionals[0] === 'promotion') await withSiteLab(promotion)
else if (positionals[0] === 'switchovers')
  await withSiteLab((lab) => switchovers(lab, Number(values.attempts), Number(values.seconds)))
else throw new Error('name a drill: promotion or switchovers')
