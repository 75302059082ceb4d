/**
 * `ringledger/broker`: a broker for the tests of a Node.js application. It runs `ringledger dev` as
 * a child process, so that fake timers and blocking calls of a test cannot stall it. Invariant: the
 * child stops when its stdin closes, so it outlives not even a killed parent.
 */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'

export interface BrokerOptions {
  /** Topics to create, as `name[:TYPE][,attribute=value…]`, for example `orders:FIFO`. */
  readonly topics?: readonly string[]
  /** Consumer groups to create, as `name[:FIFO][,attribute=value…]`. */
  readonly groups?: readonly string[]
  /** Keeps the data there. Default: a temporary directory, which `close` deletes. */
  readonly directory?: string
  /** Broker settings, by their names in a `broker.conf`. */
  readonly settings?: Readonly<Record<string, string | number | boolean>>
}

export interface BrokerAddresses {
  /** `host:port` for remoting clients and `mqadmin`. */
  readonly nameServer: string
  /** `host:port` for gRPC clients. */
  readonly endpoint: string
  readonly consoleUrl: string
}

export interface Broker extends BrokerAddresses, AsyncDisposable {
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
  const child = spawn(process.execPath, [COMMAND, ...commandLineOf(options)], { env })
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
  const close = async (): Promise<void> => {
    child.stdin.end()
    if ((await exited) !== 0) throw new Error(`the broker has failed: exit ${await exited}`)
  }
  const { nameServer, endpoint, consoleUrl } = addresses
  return { nameServer, endpoint, consoleUrl, close, [Symbol.asyncDispose]: close }
}

function commandLineOf(options: BrokerOptions): string[] {
  const { topics = [], groups = [], directory, settings = {}, ...others } = options
  const [unknown] = Object.keys(others)
  if (unknown !== undefined) {
    throw new TypeError(`unknown option ${unknown}; use topics, groups, directory or settings`)
  }
  if (![topics, groups].every((list) => Array.isArray(list) && list.every(isString))) {
    throw new TypeError("topics and groups must be arrays of strings, such as ['orders:FIFO']")
  }
  return [
    'dev',
    '--port=0',
    '--json',
    '--stop-on-eof',
    ...topics.map((topic) => `--topic=${topic}`),
    ...groups.map((group) => `--group=${group}`),
    ...(directory === undefined ? [] : [`--dir=${directory}`]),
    ...Object.entries(settings).map(([key, value]) => `${key}=${value}`),
  ]
}

function isString(value: unknown): boolean {
  return typeof value === 'string'
}
