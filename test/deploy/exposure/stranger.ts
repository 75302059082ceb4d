/**
 * A client without keys, token or certificate: `stranger.ts HOST:PORT...`. It tries each of our
 * protocols at each address, with and without TLS, and prints a `Visit` for each as JSON.
 * Invariant: its requests derive from the product's tables and sources, so new ones are tried too.
 */
import { globSync, readFileSync } from 'node:fs'
import { Agent, request as httpRequest } from 'node:http'
import { connect as connectHttp2 } from 'node:http2'
import { connect, type Socket } from 'node:net'
import { join } from 'node:path'
import { connect as connectTls } from 'node:tls'
import { type LedgerError, parseHostPort } from '@ringledger/base'
import { ConnectionPool } from '@ringledger/network'
import {
  KNOWN_BROKERS_NAMESPACE,
  RequestCode,
  ResponseCode,
  SUPERSEDED_NAMESPACE,
} from '@ringledger/protocol'
import { READING } from '../../../packages/console/src/console-commands.ts'
import {
  framed,
  GrpcCode,
  MESSAGE_PREFIX_BYTES,
  type MessageName,
  proto,
  SCHEMA,
} from '../../../packages/grpc/src/index.ts'
import { NO_TLS_FILES } from '../../../packages/network/src/tls/settings.ts'
import { ROOT } from '../../support/run-command.ts'
import { greet } from './false-replica.ts'
import { HIDDEN, NAMED_TOPIC, type Visit } from './visit.ts'

/** Only ends the wait for a server that does not respond, which is then reported. */
const SILENCE_MS = 20_000
const REJECTIONS: readonly number[] = [
  ResponseCode.NO_PERMISSION,
  ResponseCode.REQUEST_CODE_NOT_SUPPORTED,
]
const GRPC_REJECTIONS: readonly number[] = [GrpcCode.UNAUTHORIZED, GrpcCode.FORBIDDEN]
const GRPC_METHODS = Object.keys(SCHEMA).flatMap((name) => /^(\w+)Request$/.exec(name)?.[1] ?? [])
const FIELDS = {
  ...{ topic: NAMED_TOPIC, consumerGroup: 'G', group: 'G', producerGroup: 'G', queueId: '0' },
  ...{ brokerName: 'broker-a', cluster: 'DefaultCluster', clusterName: 'DefaultCluster' },
}
const REMOTING_REQUESTS: readonly (readonly [name: string, code: number, ext?: object])[] = [
  ...Object.entries(RequestCode),
  ...[KNOWN_BROKERS_NAMESPACE, SUPERSEDED_NAMESPACE].flatMap((namespace) =>
    (['GET_KV_CONFIG', 'GET_KVLIST_BY_NAMESPACE'] as const).map(
      (name) =>
        [`${name} ${namespace}`, RequestCode[name], { namespace, key: 'broker-a' }] as const,
    ),
  ),
]
const [topic, group] = [{ name: NAMED_TOPIC }, { name: 'G' }]
const receipt = { messageId: 'id', receiptHandle: 'handle' }
/** For every call, which takes the fields that it has. A malformed one fails before its check. */
const CALL_FIELDS = {
  ...{ topic, group, ...receipt, entries: [receipt], messageQueue: { topic }, batchSize: 1 },
  messages: [{ topic, systemProperties: { messageId: 'id' }, body: Buffer.from('body') }],
  settings: { clientType: 1, publishing: { topics: [topic] } },
}

interface Target {
  readonly address: string
  readonly hasTls: boolean
}

/** Gets each response. `served`: what the stranger got; undefined for a rejection. */
type Note = (served: string | undefined, text: string) => void

function dial({ address, hasTls }: Target, protocols: string[] = []): Socket {
  const endpoint = parseHostPort(address)
  if (typeof endpoint === 'string') throw new Error(endpoint)
  const options = { ...endpoint, rejectUnauthorized: false, ALPNProtocols: protocols }
  return (hasTls ? connectTls(options) : connect(endpoint)).on('error', () => {})
}

async function remoting({ address, hasTls }: Target, note: Note): Promise<void> {
  const tls = hasTls ? { ...NO_TLS_FILES, verifiesServer: false } : undefined
  const pool = new ConnectionPool({ tls, connectTimeoutMs: SILENCE_MS })
  const ask = (code: number, more?: object) =>
    pool.request(address, { code, ext: { ...FIELDS, ...more }, language: 'JAVA' }, SILENCE_MS)
  const speaksIt = await ask(RequestCode.GET_ALL_TOPIC_CONFIG).then(Boolean, () => false)
  // One at a time, because a request may end its connection.
  for (const [name, code, more] of speaksIt ? REMOTING_REQUESTS : []) {
    try {
      const { code: result, remark, ext, body } = await ask(code, more)
      const outcome = result === ResponseCode.SUCCESS ? name : `${name} (${result} ${remark})`
      const text = JSON.stringify([remark, ext, String(body)])
      note(REJECTIONS.includes(result) ? undefined : outcome, text)
    } catch (error) {
      if ((error as LedgerError).code === 'TIMEOUT') note(`${name} (no response)`, '')
    }
  }
  await pool.close()
}

async function grpc(target: Target, note: Note): Promise<void> {
  const session = connectHttp2('http://ringledger', {
    createConnection: () => dial(target, ['h2']),
  })
  session.on('error', () => {})
  const call = async (method: string): Promise<void> => {
    const stream = session.request({
      ':method': 'POST',
      ':path': `/apache.rocketmq.v2.MessagingService/${method}`,
      ...{ 'content-type': 'application/grpc', te: 'trailers', 'x-mq-client-id': 'stranger' },
    })
    if (method === 'Telemetry') stream.write(framed('TelemetryCommand', CALL_FIELDS))
    else stream.end(framed(`${method}Request` as MessageName, CALL_FIELDS))
    const bytes = await new Promise<Buffer | undefined>((resolve) => {
      stream.on('error', () => {}).once('close', () => resolve(undefined))
      stream.once('data', resolve)
    })
    if (bytes === undefined) return
    const { status } = proto.decode('Response', bytes.subarray(MESSAGE_PREFIX_BYTES))
    const outcome = status.code === GrpcCode.OK ? method : `${method} (${status.text})`
    note(GRPC_REJECTIONS.includes(status.code) ? undefined : outcome, String(bytes))
  }
  await Promise.all([...GRPC_METHODS, 'Telemetry'].map(call))
  session.destroy()
}

/** Whatever looks like a path in a server's sources. */
function httpPaths(): string[] {
  const files = globSync(join(ROOT, 'packages/*/src/**/*.ts'))
  const texts = files.filter((file) => !file.endsWith('.test.ts')).map((file) => readFileSync(file))
  const written = texts.join('').match(/(?<=')\/[-\w][-\w/]*(?=[?'])/g) ?? []
  return [...new Set([...written, ...READING.map((name) => `/api/commands/${name}`)])]
}

const HTTP_REQUESTS: readonly { path: string; body?: string }[] = [
  ...httpPaths().map((path) => ({ path })),
  { path: '/', body: 'Action=ListQueues' },
  { path: '/', body: `Action=GetQueueUrl&QueueName=${NAMED_TOPIC}` },
  { path: '/api/tail', body: JSON.stringify({ topic: NAMED_TOPIC, cursor: {} }) },
]

async function http(target: Target, note: Note): Promise<void> {
  const agent = new Agent({ keepAlive: true })
  agent.createConnection = () => dial(target)
  const ask = ({ path, body }: { path: string; body?: string }): Promise<boolean> => {
    const method = body === undefined ? 'GET' : 'POST'
    const type = body?.startsWith('{') ? 'application/json' : 'application/x-www-form-urlencoded'
    const headers = { host: target.address, 'content-type': type, 'x-ringledger-console': '1' }
    const options = { method, path, headers, agent }
    return new Promise((resolve) => {
      const request = httpRequest(options, async (response) => {
        const text = (await response.toArray().catch(() => [])).join('')
        note((response.statusCode ?? 0) < 400 ? `${method} ${path}` : undefined, text)
        resolve(true)
      })
      request.on('error', () => resolve(false)).end(body)
    })
  }
  if (await ask({ path: '/' })) for (const request of HTTP_REQUESTS) await ask(request)
  agent.destroy()
}

function replication(target: Target, note: Note): Promise<void> {
  return greet(() => dial(target), note)
}

async function visit(address: string): Promise<Visit> {
  const [protocols, served] = [new Set<string>(), new Set<string>()]
  for (const hasTls of [false, true]) {
    for (const speak of [http, grpc, replication, remoting]) {
      await speak({ address, hasTls }, (what, text) => {
        protocols.add(hasTls ? `${speak.name}+tls` : speak.name)
        if (what !== undefined) served.add(`${speak.name} ${what}`)
        if (text.includes(HIDDEN)) served.add(`${speak.name} ${what ?? 'a rejection'} LEAKS`)
      })
    }
  }
  return { protocols: [...protocols].sort(), served: [...served].sort() }
}

console.log(JSON.stringify(await Promise.all(process.argv.slice(2).map(visit))))
