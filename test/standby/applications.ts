/** Runs Shop.java with the Java clients of both protocols, and records what they send and get. */
import assert from 'node:assert/strict'
import { delimiter, join } from 'node:path'
import { RequestCode } from '@ringledger/protocol'
import { eventually } from '../harness/eventually.ts'
import type { OwnProcess } from '../harness/line-process.ts'
import { topicRequest } from '../harness/name-server.ts'
import { jarsOf } from '../harness/proxy.ts'
import { ProgramCache } from '../support/program-cache.ts'
import { ROOT } from '../support/run-command.ts'
import type { SiteLab } from './lab.ts'
import { EAST, otherThan, type Site } from './sites.ts'

const PROTOCOLS = ['remoting', 'grpc'] as const
type Protocol = (typeof PROTOCOLS)[number]
export const TOPICS: readonly string[] = PROTOCOLS.flatMap((one) => [
  `${one}-plain`,
  `${one}-timer`,
])
export const USER = { accessKey: 'shop', secretKey: 'shop-secret' }
export const QUEUES = 2
const CACHE = new ProgramCache('ringledger-test', 8 * 60_000)
export const JVM_OPTIONS: readonly string[] = [
  '-Xmx128m',
  '-XX:+UseSerialGC',
  '-XX:TieredStopAtLevel=1',
  '-Dtls.enable=true',
]
/** Clients may try the lost name server first, and ask for routes only every 30 s. */
const LIMIT_MS = 300_000

/** Needs the package registry once, so call it before entering a lab. */
export function classPathsOf(program: string): Record<Protocol, string> {
  const pom = join(ROOT, 'test/clients/java/rocketmq-5.5.1/pom.xml')
  const [remoting, grpc] = [CACHE.jars('java-5.5.1', pom), jarsOf('grpc-lite')].map((jars) =>
    join(jars, '*'),
  )
  const source = join(import.meta.dirname, `${program}.java`)
  const classes = CACHE.once(program, [source], (made) => {
    CACHE.run('javac', ['-nowarn', '-d', made, '-cp', remoting + delimiter + grpc, source], made)
  })
  return { remoting: classes + delimiter + remoting, grpc: classes + delimiter + grpc }
}

export class Applications {
  /** The wall time of each acknowledgement, by body and in order. */
  readonly acknowledged: Map<string, number> = new Map()
  readonly delivered: Set<string> = new Set()
  failedSends = 0
  readonly #lab: SiteLab
  readonly #classPaths = classPathsOf('Shop')
  readonly #processes = new Map<Protocol, OwnProcess>()
  #runs = 0

  constructor(lab: SiteLab) {
    this.#lab = lab
  }

  /** Creates their user, topics and consumer groups while east is the primary site. */
  async provision(): Promise<void> {
    const lab = this.#lab
    const requests = PROTOCOLS.flatMap((groupName) => [
      topicRequest(`${groupName}-plain`, QUEUES, '+message.type=NORMAL'),
      topicRequest(`${groupName}-timer`, QUEUES, '+message.type=DELAY'),
      {
        code: RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP,
        body: Buffer.from(JSON.stringify({ groupName })),
      },
    ])
    // A consumer would find its retry topic only with its second route.
    await lab.askLeaders(EAST, [...requests, topicRequest('%RETRY%remoting', 1, '')])
    await lab.run(
      EAST.brokers[0],
      `mqadmin createUser -c DefaultCluster -u ${USER.accessKey} -p ${USER.secretKey}\n` +
        `mqadmin createAcl -c DefaultCluster -s User:${USER.accessKey} -r 'Topic:*,Group:*' -a Pub,Sub -d Allow`,
    )
  }

  /** They run in the standby site, so that they outlive the primary, which they list first. */
  async start(standby: Site): Promise<void> {
    for (const protocol of PROTOCOLS)
      await this.restart(protocol, standby, [otherThan(standby), standby])
    await this.flowing(Date.now())
  }

  async restart(protocol: Protocol, { client }: Site, listed: readonly Site[]): Promise<void> {
    await this.#processes.get(protocol)?.end('SIGKILL')
    const servers = listed.map(({ brokers, balancer }) =>
      protocol === 'grpc' ? `${balancer}:10901` : `${brokers[0]}:9876`,
    )
    const home = `-Duser.home=${this.#lab.path(protocol)}`
    const java = ['java', ...JVM_OPTIONS, home, '-cp', this.#classPaths[protocol], 'Shop']
    const words = [
      ...java,
      protocol,
      servers.join(';'),
      String(++this.#runs),
      ...Object.values(USER),
    ]
    this.#processes.set(
      protocol,
      this.#lab.spawn(client, protocol, words, (line) => this.#onLine(line)),
    )
  }

  async stop(): Promise<void> {
    await Promise.all(this.#processes.values().map((one) => one.end('SIGKILL')))
  }

  /** Resolves when every topic has had sends since that time, and both consumer groups got one. */
  async flowing(sinceMs: number): Promise<void> {
    const look = async (): Promise<true> => {
      for (const topic of TOPICS) {
        const sent = this.acknowledgedSince(sinceMs, topic)
        assert.ok(sent.length >= 10, `too few sends to ${topic}`)
        assert.ok(
          topic.endsWith('timer') || sent.some(([body]) => this.delivered.has(body)),
          `no delivery from ${topic}`,
        )
      }
      return true
    }
    await eventually(look, { what: 'new messages', limitMs: LIMIT_MS })
  }

  async assertDelivered(bodies: Iterable<string>): Promise<void> {
    let missing = [...bodies]
    const look = async (): Promise<true> => {
      missing = missing.filter((body) => !this.delivered.has(body))
      assert.equal(
        missing.length,
        0,
        `${missing.length} are missing, such as ${missing.slice(0, 10)}`,
      )
      return true
    }
    await eventually(look, { what: 'the delivery of all messages', limitMs: LIMIT_MS })
  }

  /** `prefix`: a protocol or a topic. */
  acknowledgedSince(sinceMs: number, prefix = ''): [body: string, atMs: number][] {
    return [...this.acknowledged].filter(
      ([body, atMs]) => atMs >= sinceMs && body.startsWith(prefix),
    )
  }

  #onLine(line: string): void {
    const [event, body = '', atMs] = line.split(' ')
    if (event === 'ack') this.acknowledged.set(body, Number(atMs))
    if (event === 'got') this.delivered.add(body)
    if (event === 'fail') this.failedSends++
  }
}
