/**
 * checkMsgSendRT, clusterRT and sendMsgStatus: send small messages sequentially, and show each
 * broker's latency. The topics named after brokers exist for this purpose.
 */
import { PropertyName, UniqueIds } from '@ringledger/protocol'
import type { Admin } from '../../client/admin.ts'
import { type AdminCommand, count, OPTION, type OptionSpec } from '../../client/command.ts'
import { AdminError } from '../../client/errors.ts'
import { columns } from '../../client/view.ts'
import { type Broker, clusterBrokers, writableQueues } from '../../queries/queries.ts'
import { STORED, sendAsClient } from '../../queries/send.ts'

const MESSAGES = 100
const MESSAGE_BYTES = 128
const SOME_MESSAGES = 50

interface Sent {
  readonly broker: string
  readonly queueId: number
  /** The reason when it was not stored. */
  readonly result: string
  readonly isStored: boolean
  readonly tookMs: number
}

interface Load {
  readonly topic: string
  readonly amount: number
  readonly sizeBytes: number
  /** Only to this broker. */
  readonly broker?: string
}

function amountOption(flags: string, most: number): OptionSpec {
  return { flags, description: `number of messages (default: ${most})`, parse: count(1) }
}

function sizeOption(flags: string): OptionSpec {
  return {
    flags,
    description: `message size in bytes (default: ${MESSAGE_BYTES})`,
    parse: count(1),
  }
}

export const checkMsgSendRT: AdminCommand<{ topic: string; amount?: number; size?: number }> = {
  name: 'checkMsgSendRT',
  summary: 'Send test messages to a topic, and show the latency of each.',
  options: [
    OPTION.topic,
    amountOption('-a, --amount <count>', MESSAGES),
    sizeOption('-s, --size <bytes>'),
  ],
  example: 'checkMsgSendRT -t TopicTest -a 20',
  async run(admin, { topic, amount = MESSAGES, size = MESSAGE_BYTES }) {
    return listed(await sendAll(admin, { topic, amount, sizeBytes: size }))
  },
}

export const sendMsgStatus: AdminCommand<{
  brokerName: string
  messageSize?: number
  count?: number
}> = {
  name: 'sendMsgStatus',
  summary: 'Send test messages to the topic named after a broker, and show the latency of each.',
  options: [
    { flags: '-b, --brokerName <name>', description: 'broker name', required: true },
    sizeOption('-s, --messageSize <bytes>'),
    amountOption('-c, --count <count>', SOME_MESSAGES),
  ],
  example: 'sendMsgStatus -b RaftNode00',
  async run(admin, { brokerName, messageSize = MESSAGE_BYTES, count: amount = SOME_MESSAGES }) {
    const load = { topic: brokerName, amount, sizeBytes: messageSize, broker: brokerName }
    return listed(await sendAll(admin, load))
  },
}

interface ClusterOptions {
  readonly amount?: number
  readonly size?: number
  readonly cluster?: string
}

export const clusterRT: AdminCommand<ClusterOptions> = {
  name: 'clusterRT',
  summary: 'Send test messages to every broker, and show the average latency.',
  options: [
    amountOption('-a, --amount <count>', MESSAGES),
    sizeOption('-s, --size <bytes>'),
    { flags: '-c, --cluster <cluster>', description: 'only this cluster' },
    { flags: '-p, --print <flag>', description: 'has no effect: use --json for scripts' },
    { flags: '-m, --machine <room>', description: 'has no effect' },
    { flags: '-i, --interval <seconds>', description: 'has no effect: the command measures once' },
  ],
  example: 'clusterRT -c RaftCluster -a 20',
  async run(admin, { amount = MESSAGES, size = MESSAGE_BYTES, cluster }) {
    const rows = []
    for (const broker of await clusterBrokers(admin, cluster)) {
      rows.push(await timesOf(admin, broker, { amount, sizeBytes: size }))
    }
    return {
      json: rows,
      sections: [
        {
          kind: 'table',
          columns: columns('Cluster', 'Broker', '>Average ms', '>Stored', '>Failed', 'Reason'),
          rows: rows.map((row) => [
            row.cluster,
            row.broker,
            row.averageMs?.toFixed(2),
            row.stored,
            row.failed,
            row.reason,
          ]),
          empty: 'there is no broker',
        },
      ],
      exitCode: rows.every(({ failed }) => failed === 0) ? 0 : 1,
    }
  },
}

/** A broker that rejects every send also gets a row. */
async function timesOf(
  admin: Admin,
  { cluster, name }: Broker,
  load: Pick<Load, 'amount' | 'sizeBytes'>,
) {
  const names = { cluster, broker: name }
  try {
    const sent = await sendAll(admin, { ...load, topic: name, broker: name })
    const stored = sent.filter(({ isStored }) => isStored)
    return {
      ...names,
      averageMs: averageOf(stored),
      stored: stored.length,
      failed: sent.length - stored.length,
      reason: sent.find(({ isStored }) => !isStored)?.result,
    }
  } catch (error) {
    if (!(error instanceof AdminError)) throw error
    const { message: reason } = error
    return { ...names, averageMs: undefined, stored: 0, failed: load.amount, reason }
  }
}

function listed(sent: readonly Sent[]) {
  const average = averageOf(sent.filter(({ isStored }) => isStored))
  const rows = sent.map((one) => [one.broker, one.queueId, one.result, one.tookMs.toFixed(1)])
  const heads = columns('Broker', '>Queue', 'Result', '>ms')
  return {
    json: { averageMs: average, sent },
    sections: [
      { kind: 'table', columns: heads, rows, empty: '' },
      { kind: 'fields', fields: [['Average ms', average?.toFixed(2)]] },
    ] as const,
    exitCode: sent.every(({ isStored }) => isStored) ? 0 : 1,
  }
}

/** Excludes the first send, which includes connecting. */
function averageOf(sent: readonly Sent[]): number | undefined {
  const counted = sent.length > 1 ? sent.slice(1) : sent
  if (counted.length === 0) return undefined
  return counted.reduce((sum, { tookMs }) => sum + tookMs, 0) / counted.length
}

async function sendAll(admin: Admin, load: Load): Promise<Sent[]> {
  const { topic, amount, sizeBytes } = load
  const all = await writableQueues(admin, topic)
  const places = all
    .filter(({ broker }) => load.broker === undefined || broker.name === load.broker)
    .flatMap(({ broker, queueCount }) =>
      Array.from({ length: queueCount }, (_, queueId) => ({ broker, queueId })),
    )
  const [first] = places
  if (first === undefined)
    throw new AdminError(`the broker ${load.broker} is not accepting messages`)
  const ids = new UniqueIds(Buffer.from([127, 0, 0, 1]), process.pid)
  const sent: Sent[] = []
  for (let at = 0; at < amount; at++) {
    const { broker, queueId } = places[at % places.length] ?? first
    const bornTimestampMs = Date.now()
    const message = {
      topic,
      queueId,
      bornTimestampMs,
      flag: 0,
      properties: new Map([[PropertyName.UNIQ_KEY, ids.next(bornTimestampMs)]]),
      body: Buffer.alloc(sizeBytes, 'a'),
    }
    sent.push(await timed(admin, broker, message))
  }
  return sent
}

async function timed(
  admin: Admin,
  broker: Broker,
  message: Parameters<typeof sendAsClient>[2],
): Promise<Sent> {
  const startMs = performance.now()
  const { name } = broker
  const place = { broker: name, queueId: message.queueId }
  try {
    const response = await sendAsClient(admin, broker, message)
    const result = STORED[response.code] ?? String(response.code)
    return { ...place, result, isStored: true, tookMs: performance.now() - startMs }
  } catch (error) {
    if (!(error instanceof AdminError)) throw error
    const { message: result } = error
    return { ...place, result, isStored: false, tookMs: performance.now() - startMs }
  }
}
