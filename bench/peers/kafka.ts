/**
 * Apache Kafka: three brokers in KRaft mode with a topic of three replicas, and its own
 * ProducerPerformance as the load. A record is acknowledged when all replicas have it in memory
 * (`acks=all`); Kafka syncs later.
 */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { eventually } from '../../test/harness/eventually.ts'
import { OwnProcess } from '../../test/harness/line-process.ts'
import { freeBasePort } from '../../test/support/ports.ts'
import type { MetricsSnapshot } from '../suite/scenario.ts'
import type { Peer, RunningPeer, Shape } from './peer.ts'
import { kafkaClassPath } from './programs.ts'
import { QUEUES } from './remoting-peer.ts'

const HOST = '127.0.0.1'
const NODES = [0, 1, 2] as const
const CONTROLLER_OFFSET = 10
const PORT_OFFSETS: readonly number[] = NODES.flatMap((node) => [node, CONTROLLER_OFFSET + node])
const CLUSTER_ID = 'MkU3OEVBNTcwNTJENDM2Qg'
const TOPIC = 'Load'
const BATCH_BYTES = 65_536
const START_LIMIT_MS = 120_000
const FIRST_RECORDS = 50_000
const SERVER_MEMORY: readonly string[] = ['-Xms512m', '-Xmx1g']
const TOOL_MEMORY: readonly string[] = ['-Xmx512m']
const RESULT =
  /steady state records sent, ([\d.]+) records\/sec.* ([\d.]+) ms max latency, (\d+) ms 50th, \d+ ms 95th, (\d+) ms 99th, (\d+) ms 99\.9th/

export const KAFKA: Peer = { name: 'Kafka', warmShare: 1, start }

async function start(): Promise<RunningPeer> {
  const classPath = kafkaClassPath()
  const basePort = await freeBasePort(PORT_OFFSETS)
  const directory = mkdtempSync(join(tmpdir(), 'ringledger-bench-kafka-'))
  const remove = (): void => rmSync(directory, { recursive: true, force: true })
  process.once('exit', remove)
  const kafka = new KafkaGroup(directory, classPath, basePort)
  const stop = async (): Promise<void> => {
    await kafka.stop()
    process.off('exit', remove)
    remove()
  }
  try {
    await kafka.start()
  } catch (error) {
    await stop()
    throw error
  }
  return { ...loadOn(kafka), pull: undefined, stop }
}

/**
 * The load takes a number of records, so the throughput of the last run says how many fill the
 * time.
 */
function loadOn(kafka: KafkaGroup): Pick<RunningPeer, 'warm' | 'send'> {
  let perSecond = FIRST_RECORDS
  const send = async (bodyBytes: number, seconds: number): Promise<MetricsSnapshot> => {
    const records = Math.max(1000, Math.round(perSecond * seconds))
    const figures = await kafka.load(bodyBytes, records)
    perSecond = figures.acknowledgedPerSecond ?? perSecond
    return figures
  }
  return {
    warm: async (seconds) => {
      const endMs = Date.now() + seconds * 1000
      do await send(1024, 1)
      while (Date.now() < endMs)
    },
    send: ({ bodyBytes }: Shape, seconds) => send(bodyBytes, seconds),
  }
}

class KafkaGroup {
  readonly #directory: string
  readonly #classPath: string
  readonly #basePort: number
  readonly #servers: OwnProcess[] = []

  constructor(directory: string, classPath: string, basePort: number) {
    this.#directory = directory
    this.#classPath = classPath
    this.#basePort = basePort
  }

  async start(): Promise<void> {
    for (const node of NODES) {
      const path = join(this.#directory, `n${node}.properties`)
      writeFileSync(path, this.#settings(node))
      await this.#tool('kafka.tools.StorageTool', ['format', '-t', CLUSTER_ID, '-c', path])
      const args = [...SERVER_MEMORY, '-cp', this.#classPath, 'kafka.Kafka', path]
      this.#servers.push(this.#run(`n${node}`, args))
    }
    const topic = ['--create', '--if-not-exists', '--topic', TOPIC, '--partitions', String(QUEUES)]
    const to = ['--bootstrap-server', this.#addresses, '--replication-factor', '3']
    // Rejected until all brokers have started.
    await eventually(() => this.#tool('org.apache.kafka.tools.TopicCommand', [...to, ...topic]), {
      what: 'the brokers of Kafka',
      limitMs: START_LIMIT_MS,
    })
  }

  async stop(): Promise<void> {
    await Promise.all(this.#servers.map((server) => server.end('SIGKILL')))
  }

  /** Sends as many records again before, which are not measured. */
  async load(bodyBytes: number, records: number): Promise<MetricsSnapshot> {
    const numbers = ['--num-records', String(2 * records), '--warmup-records', String(records)]
    const shape = ['--topic', TOPIC, '--record-size', String(bodyBytes), '--throughput', '-1']
    const properties = ['acks=all', `batch.size=${BATCH_BYTES}`, 'linger.ms=5']
    const to = ['--bootstrap-server', this.#addresses, '--command-property', ...properties]
    const main = 'org.apache.kafka.tools.ProducerPerformance'
    const output = await this.#tool(main, [...numbers, ...shape, ...to])
    const found = RESULT.exec(output)
    if (found === null) throw new Error(`the load on Kafka gave no result:\n${output}`)
    const [acknowledgedPerSecond = 0, maxMs = 0, p50Ms = 0, p99Ms = 0, p999Ms = 0] = found
      .slice(1)
      .map(Number)
    return { acknowledgedPerSecond, p50Ms, p99Ms, p999Ms, maxMs }
  }

  get #addresses(): string {
    return NODES.map((node) => `${HOST}:${this.#basePort + node}`).join(',')
  }

  #settings(node: number): string {
    const controllers = this.#basePort + CONTROLLER_OFFSET
    const voters = NODES.map((peer) => `${peer + 1}@${HOST}:${controllers + peer}`)
    const address = `BROKER://${HOST}:${this.#basePort + node}`
    const settings = {
      'process.roles': 'broker,controller',
      'node.id': String(node + 1),
      'controller.quorum.voters': voters.join(','),
      listeners: `${address},CONTROLLER://${HOST}:${controllers + node}`,
      'advertised.listeners': address,
      'listener.security.protocol.map': 'BROKER:PLAINTEXT,CONTROLLER:PLAINTEXT',
      'controller.listener.names': 'CONTROLLER',
      'inter.broker.listener.name': 'BROKER',
      'log.dirs': join(this.#directory, `n${node}`),
      'min.insync.replicas': '2',
    }
    return Object.entries(settings)
      .map((pair) => `${pair.join('=')}\n`)
      .join('')
  }

  /** Runs one of Kafka's commands. @throws Error with its output when it fails */
  async #tool(main: string, args: readonly string[]): Promise<string> {
    const lines: string[] = []
    const command = [...TOOL_MEMORY, '-cp', this.#classPath, main, ...args]
    const tool = this.#run('tool', command, (line) => lines.push(line))
    await tool.closed()
    if (tool.exitCode === 0) return lines.join('\n')
    const log = readFileSync(join(this.#directory, 'tool.log'), 'utf8')
    throw new Error(`${main} of Kafka failed: ${lines.join('\n')}\n${log}`)
  }

  #run(name: string, args: readonly string[], onLine?: (line: string) => void): OwnProcess {
    const logPath = join(this.#directory, `${name}.log`)
    return new OwnProcess({ command: 'java', args, cwd: this.#directory, logPath }, onLine)
  }
}
