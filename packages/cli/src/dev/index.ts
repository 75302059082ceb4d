/**
 * `ringledger/broker`: a broker for the tests of a Node.js application. It runs `ringledger dev` as
 * a child process, so that fake timers and blocking calls of a test cannot stall it. Invariant: the
 * child stops when its stdin closes, so it outlives not even a killed parent. This file imports
 * only Node.js and the messaging client, because the build also converts it to CommonJS.
 */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { type IncomingMessage, request } from 'node:http'
import { createInterface } from 'node:readline'
import { text as readText } from 'node:stream/consumers'
import { fileURLToPath } from 'node:url'
import { type Client, type ClientOptions, connect, type Declarations } from '@ringledger/messaging'

export interface BrokerOptions {
  /** As for `client.declare`, or as `name[:TYPE][,attribute=value…]`, such as `orders:FIFO`. */
  readonly topics?: Declarations['topics'] | readonly string[]
  /** As for `client.declare`, or as `name[:FIFO][,attribute=value…]`. */
  readonly groups?: Declarations['groups'] | readonly string[]
  /** False: asking for a route creates no topic or consumer group, as in production. */
  readonly onDemand?: boolean
  /** Keeps the data there. Default: a temporary directory, which `close` deletes. */
  readonly directory?: string
  /** Also serves SQS clients, at `sqsEndpoint`. */
  readonly sqs?: boolean
  /** Broker settings, by their names in a `broker.conf`. */
  readonly settings?: Readonly<Record<string, string | number | boolean>>
}

export interface BrokerAddresses {
  /** `host:port` for remoting clients and `mqadmin`. */
  readonly nameServer: string
  /** `host:port` for gRPC clients. */
  readonly endpoint: string
  /** The URL for SQS clients. Only with the option `sqs`. */
  readonly sqsEndpoint?: string
  readonly consoleUrl: string
  /** Serves the calls of `Broker` over HTTP, for other processes. */
  readonly controlUrl: string
}

export interface WaitOptions {
  /** Default: 30,000. */
  readonly timeoutMs?: number
  /** Whether to `wait` for retries (default), `advance` the time to each, or `ignore` them. */
  readonly retries?: 'wait' | 'advance' | 'ignore'
}

export interface ListedMessage {
  /** `half` and `abandoned` are transactions without an outcome, and `dead` is a dead letter. */
  readonly state: 'stored' | 'delayed' | 'half' | 'abandoned' | 'dead'
  readonly messageId: string
  /** If the body is not UTF-8, the message has `bodyBase64` instead. */
  readonly body?: string
  readonly bodyBase64?: string
  readonly tag?: string
  readonly keys: readonly string[]
  readonly properties: Readonly<Record<string, string>>
  /** Of a delayed message. */
  readonly dueInMs?: number
  /** Of a dead letter: the consumer group that has given up. */
  readonly group?: string
}

export interface Broker extends BrokerAddresses, AsyncDisposable {
  /** A client of `ringledger/messaging`. It is closed with the broker. */
  connect(options?: Omit<ClientOptions, 'nameServers'>): Promise<Client>
  /** Shortens every pending delay, retry, invisibility timeout and check-back. No clock changes. */
  advanceTime(ms: number): Promise<void>
  /** Resolves when the consumer group has finished. A timeout says what is left. */
  waitUntilConsumed(group: string, options?: WaitOptions): Promise<void>
  /** The topic's messages, oldest first, including pending ones and dead letters. */
  messages(
    topic: string,
    options?: { readonly state?: ListedMessage['state'] },
  ): Promise<ListedMessage[]>
  /** Removes all messages. Topics, consumer groups and connections stay. */
  reset(): Promise<void>
  /** Resolves when the process has exited. Rejects if the broker has failed. */
  close(): Promise<void>
}

const COMMAND = fileURLToPath(new URL('../../../../bin/js/ringledger.mjs', import.meta.url))

/**
 * Starts a name server, one replica and the console on free ports of 127.0.0.1, and resolves when
 * clients can send. Rejects with the cause if an option is invalid. Warnings go to stderr.
 */
export async function startBroker(options: BrokerOptions = {}): Promise<Broker> {
  // Node.js would leave its compile cache in the temporary directory.
  const env = { ...process.env, NODE_DISABLE_COMPILE_CACHE: '1' }
  const child = spawn(process.execPath, [COMMAND, ...commandLineOf(options)], {
    env,
    windowsHide: true,
  })
  // The exit code reports a process that has ended early.
  child.stdin.on('error', () => {})
  let startLog = ''
  const collect = (text: string): void => {
    startLog += text
  }
  child.stderr.setEncoding('utf8').on('data', collect)
  const exited = once(child, 'close').then(([code, signal]) => code ?? signal)
  const ready = new Promise<BrokerAddresses>((resolve) => {
    // A module that NODE_OPTIONS preloads may print lines too.
    createInterface({ input: child.stdout }).on('line', (line) => {
      if (line.startsWith('{"nameServer"')) resolve(JSON.parse(line))
    })
  })
  const addresses = await Promise.race([ready, exited.then(() => undefined)])
  if (addresses === undefined) {
    throw new Error(`the broker did not start: ${startLog.trim() || `exit ${await exited}`}`)
  }
  if (startLog !== '') process.stderr.write(startLog)
  child.stderr.off('data', collect).on('data', (text) => process.stderr.write(text))
  const clients: Promise<Client>[] = []
  const close = async (): Promise<void> => {
    await Promise.allSettled(clients.map(async (one) => (await one).close({ timeoutMs: 0 })))
    child.stdin.end()
    if ((await exited) !== 0) throw new Error(`the broker has failed: exit ${await exited}`)
  }
  const { nameServer, endpoint, consoleUrl, controlUrl, sqsEndpoint } = addresses
  const run = async (name: string, parameters: object): Promise<void> => {
    await post(`${controlUrl}/${name}`, parameters)
  }
  return {
    nameServer,
    endpoint,
    consoleUrl,
    controlUrl,
    ...(sqsEndpoint !== undefined && { sqsEndpoint }),
    connect: (more) => {
      const client = connect({ ...more, nameServers: nameServer })
      clients.push(client)
      return client
    },
    advanceTime: (ms) => run('advance-time', { ms }),
    waitUntilConsumed: (group, more) => run('wait-until-consumed', { ...more, group }),
    messages: (topic, more) => post(`${controlUrl}/messages`, { ...more, topic }),
    reset: () => run('reset', {}),
    close,
    [Symbol.asyncDispose]: close,
  }
}

/** Tests often replace `fetch`, and it has timers that they may fake. */
async function post<Result>(url: string, parameters: object): Promise<Result> {
  const headers = { 'content-type': 'application/json' }
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    const sent = request(url, { method: 'POST', headers, agent: false }, resolve)
    sent.on('error', reject).end(JSON.stringify(parameters))
  })
  // Parsed here, so that the arrays belong to the caller's realm, which under Jest is not Node's.
  const result = JSON.parse(await readText(response))
  if (response.statusCode !== 200) throw new Error(result.error)
  return result
}

function commandLineOf(options: BrokerOptions): string[] {
  const { topics = [], groups = [], onDemand, directory, sqs, settings = {}, ...others } = options
  const [unknown] = Object.keys(others)
  if (unknown !== undefined) {
    throw new TypeError(
      `unknown option ${unknown}; use topics, groups, onDemand, directory, sqs or settings`,
    )
  }
  return [
    'dev',
    '--port=0',
    '--json',
    '--stop-on-eof',
    ...declaring('topic', topics),
    ...declaring('group', groups),
    ...(onDemand === false ? ['--no-on-demand'] : []),
    ...(sqs ? ['--sqs-port=0'] : []),
    ...(directory === undefined ? [] : [`--dir=${directory}`]),
    ...Object.entries(settings).map(([key, value]) => `${key}=${value}`),
  ]
}

function declaring(kind: 'topic' | 'group', given: unknown): string[] {
  if (!Array.isArray(given) && typeof given === 'object' && given !== null) {
    return [`--declare=${JSON.stringify({ [`${kind}s`]: given })}`]
  }
  if (Array.isArray(given) && given.every((one) => typeof one === 'string')) {
    return given.map((one) => `--${kind}=${one}`)
  }
  throw new TypeError(
    "topics and groups must be arrays of strings, such as ['orders:FIFO'], or objects",
  )
}
