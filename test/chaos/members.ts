/**
 * A group moves to other servers under a Java and a Go client with default settings: from one
 * server to three, to five, to three other ones, and to one. Meanwhile the joining server, the
 * leader and a majority are killed in the middle of a change. Ends with 1 when a message was lost
 * or out of order. `node test/chaos/members.ts [messages after each step] [--calm]`: with `--calm`
 * nothing is killed, and each client's longest wait shows what a change costs, beside that of a
 * planned leadership transfer.
 */
import { RequestCode } from '@ringledger/protocol'
import type { ClientDriver, Program } from '../harness/client-driver.ts'
import { newDriver, newName, type Owner, QUEUES } from '../harness/client-test.ts'
import { BROKER_NAME, Cluster } from '../harness/cluster.ts'
import { ConsumerGroup } from '../harness/group.ts'
import { LiveProducer } from '../harness/live-producer.ts'
import { assertNoneLost, assertOrdered } from '../harness/messages.ts'
import { runMqadmin } from '../harness/mqadmin.ts'
import { ask } from '../harness/name-server.ts'
import { defaultJavaClient, goClient } from '../harness/tools.ts'

const isFaultFree = process.argv.includes('--calm')
const messages = Number(process.argv.slice(2).find((word) => word !== '--calm') ?? 500)
const CLIENTS: Readonly<Record<string, (home: string) => Program>> = {
  'Java 5.5.1': (home) => defaultJavaClient('5.5.1', home),
  'Go 2.1.2': goClient,
}

const ends: (() => Promise<void>)[] = []
const owner: Owner = { after: (end) => ends.push(end) }
/** Clients that still know a server that leaves are served by it. */
const settings = { stopGraceMs: '31000' }
const cluster = await Cluster.start({ nodes: 1, joining: 7, settings })
const startedMs = performance.now()

function say(text: string): void {
  const seconds = ((performance.now() - startedMs) / 1_000).toFixed(1)
  process.stdout.write(`${seconds.padStart(6)} s  ${text}\n`)
}

/** Runs one command, and `injectFault` when it has taken its first step. */
async function change(words: readonly string[], injectFault?: () => Promise<void>): Promise<void> {
  const argv = [...words, '-n', cluster.nameServer]
  const running = runMqadmin(argv)
  if (injectFault !== undefined) await injectFault()
  let { code, stderr } = await running
  // As an operator would: the same command continues.
  for (let again = 0; code !== 0 && again < 3; again++) {
    say(`${words.join(' ')} again, after: ${stderr.trim().split('\n').at(-1)}`)
    ;({ code, stderr } = await runMqadmin(argv))
  }
  if (code !== 0) throw new Error(`${words.join(' ')}: ${stderr}`)
  say(`${words.join(' ')}: done`)
}

function placeOf(id: string): string[] {
  return ['-i', id, '-m', cluster.peerAddressOf(id)]
}

/** Ends a server that has left the group, which takes as long as clients may still know it. */
function stop(id: string): void {
  void cluster.kill(id, 'SIGTERM')
}

async function restart(...ids: string[]): Promise<void> {
  if (isFaultFree) return
  await Promise.all(ids.map((id) => cluster.kill(id, 'SIGKILL')))
  say(`killed ${ids.join(', ')}`)
  // A joining node serves only when it was added.
  void Promise.all(ids.map((id) => cluster.boot(id))).catch(() => {})
}

async function add(id: string, injectFault?: () => Promise<void>): Promise<void> {
  void cluster.boot(id).catch(() => {})
  await change(['addMember', ...placeOf(id)], injectFault)
}

async function replace(old: string, id: string, injectFault?: () => Promise<void>): Promise<void> {
  void cluster.boot(id).catch(() => {})
  await change(['replaceMember', '-o', old, ...placeOf(id)], injectFault)
  stop(old)
}

async function remove(id: string): Promise<void> {
  await change(['removeMember', '-i', id])
  stop(id)
}

/** A client that sends in order without a pause, and its group that consumes in order. */
class Traffic {
  readonly name: string
  readonly #driver: ClientDriver
  readonly #producer: LiveProducer
  readonly #consumers: ConsumerGroup

  static async start(name: string, program: (home: string) => Program): Promise<Traffic> {
    const driver = newDriver(owner, cluster, program)
    const topic = newName('Moving')
    await cluster.createTopic(topic, QUEUES)
    const group = { topic, group: newName('moving-group'), queues: QUEUES, join: { orderly: true } }
    const consumers = new ConsumerGroup(cluster, driver, group)
    await consumers.join('m1', 'm2')
    return new Traffic(name, driver, consumers)
  }

  private constructor(name: string, driver: ClientDriver, consumers: ConsumerGroup) {
    this.name = name
    this.#driver = driver
    this.#consumers = consumers
    const { topic } = consumers.options
    const values = { topic, mode: 'ordered', queues: QUEUES, broker: BROKER_NAME }
    this.#producer = new LiveProducer({
      driver,
      values: { ...values, patienceMs: 60_000, defaults: true },
      round: 40,
    })
  }

  more(): Promise<void> {
    return this.#producer.more(messages)
  }

  takeLongestWaitMs(): number {
    return Math.round(this.#driver.takeLongestWaitMs())
  }

  async end(): Promise<void> {
    const sent = await this.#producer.stop()
    await this.#consumers.got(sent)
    assertNoneLost(this.#consumers.deliveries, sent)
    assertOrdered(this.#consumers.allDeliveries)
    say(`${this.name}: ${sent.length} messages acknowledged, all delivered, in order`)
  }
}

/** What the changes are measured by. */
async function electAnother(): Promise<void> {
  const leader = await cluster.leader()
  const next = leader === 'n1' ? 'n2' : 'n1'
  const ext = { brokerId: String(cluster.ids.indexOf(next) + 1) }
  await ask(cluster.addressOf(leader), { code: RequestCode.CONTROLLER_ELECT_MASTER, ext })
  await cluster.leads(next)
  say(`a planned change of leader, to ${next}`)
}

try {
  const clients = Object.entries(CLIENTS)
  const all = await Promise.all(clients.map(([name, program]) => Traffic.start(name, program)))
  const steps: (() => Promise<void>)[] = [
    () => add('n1', () => restart('n1')),
    () => add('n2'),
    ...(isFaultFree ? [electAnother] : []),
    () => add('n3', async () => restart(await cluster.leader())),
    () => add('n4'),
    () => replace('n0', 'n5', () => restart('n1', 'n2', 'n3')),
    () => replace('n1', 'n6'),
    () => replace('n2', 'n7'),
    () => remove('n3'),
    () => remove('n4'),
    () => remove('n5'),
    () => remove('n6'),
  ]
  // The start of a client is no wait for the first change.
  await Promise.all(all.map((traffic) => traffic.more()))
  for (const step of steps) {
    for (const traffic of all) traffic.takeLongestWaitMs()
    await step()
    await Promise.all(all.map((traffic) => traffic.more()))
    const waits = all.map((traffic) => `${traffic.name} ${traffic.takeLongestWaitMs()} ms`)
    say(`  longest wait: ${waits.join(', ')}`)
  }
  for (const traffic of all) await traffic.end()
} catch (error) {
  process.exitCode = 1
  process.stderr.write(`${cluster.logs()}\n${(error as Error).stack}\n`)
} finally {
  for (const end of ends) await end()
  await cluster.stop()
}
