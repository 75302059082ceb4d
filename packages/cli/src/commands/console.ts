/** `console`: serves the web console for monitoring and managing a cluster. */

import { once } from 'node:events'
import type { IncomingMessage, RequestListener, ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { formatHostPort, Guard, LedgerError, listenAddressFor, visible } from '@ringledger/base'
import { firstAddress } from '@ringledger/config/environment'
import type { ConsoleSettings } from '@ringledger/console'
import {
  credentialsFrom,
  DEFAULT_NAME_SERVER,
  nameServersFrom,
  tlsFrom,
  UsageError,
} from '@ringledger/mqadmin'
import { guardedHttp, limitHttpConnections } from '@ringledger/network'
import { type Command, InvalidArgumentError } from 'commander'
import { announce, type Closeable, sayFailure } from './lifecycle.ts'
import { registerServer } from './process-records.ts'

export const DEFAULT_CONSOLE_PORT = 9877
const HOST = '127.0.0.1'
/** A process may open few files, connections included, and the console has its own to open. */
const MAX_CONNECTIONS = 256

export interface ConsoleOptions {
  readonly namesrvAddr?: string
  readonly port: number
  readonly host: string
  readonly name?: readonly string[]
  readonly readOnly?: boolean
  readonly credentials?: string
  readonly tls?: boolean
}

/** Adds the console's description and options to a command. */
export function consoleCommand(command: Command): Command {
  const about = `name server, several as a:9876;b:9876 (default: NAMESRV_ADDR, else ${DEFAULT_NAME_SERVER})`
  return command
    .description('serve the web console for monitoring and managing a cluster')
    .option('-n, --namesrvAddr <addresses>', about)
    .option('--port <port>', 'HTTP port', readPort, DEFAULT_CONSOLE_PORT)
    .option('--host <address>', 'address to listen on; 0.0.0.0 for all', HOST)
    .option(
      '--name <host...>',
      "host name in the console's URL, if different, as behind a reverse proxy",
    )
    .option('--read-only', 'disable all changes')
    .option(
      '--credentials <file>',
      'sign requests with the accessKey and secretKey in this tools.yml',
    )
    .option('--tls', 'use TLS to the cluster, like JAVA_OPT=-Dtls.enable=true')
}

/** Resolves with the exit code once it cannot start, else when the process gets a signal. */
export async function runConsole(options: ConsoleOptions): Promise<number> {
  try {
    const nameServers = nameServersFrom(options.namesrvAddr, process.env)
    const settings = {
      nameServers,
      names: options.name ?? [],
      isReadOnly: options.readOnly === true,
      credentials: credentialsFrom(options.credentials, process.env),
      tls: tlsFrom(options.tls === true, process.env),
    }
    const server = await serveConsole(settings, options)
    registerServer()
    const stopped = Promise.race([once(process, 'SIGINT'), once(process, 'SIGTERM')])
    await server.load()
    const cluster = nameServers.addresses.join(';')
    process.stdout.write(`The console of ${cluster} is at ${server.url} (Ctrl-C stops it)\n`)
    announce('listening')
    await stopped
    await server.close()
    return 0
  } catch (error) {
    if (error instanceof UsageError)
      return sayFailure('console', new LedgerError('BAD_CONFIG', error.message))
    return sayFailure('console', error)
  }
}

export interface RunningConsole extends Closeable {
  readonly url: string
  /** Loads the console's code, which otherwise costs no time or memory until the first request. */
  load(): Promise<unknown>
}

/** `intercept` returns true for a request that it serves itself. @throws LedgerError PORT_BUSY */
export async function serveConsole(
  settings: ConsoleSettings,
  { port, host }: Pick<ConsoleOptions, 'port' | 'host'>,
  intercept?: (request: IncomingMessage, response: ServerResponse, guard: Guard) => boolean,
): Promise<RunningConsole> {
  const hostname = listenAddressFor(host, [firstAddress()])
  let listener: Promise<RequestListener> | undefined
  const guard = new Guard((line) => process.stderr.write(`console: ${visible(line)}\n`))
  const load = (): Promise<RequestListener> =>
    (listener ??= loadListener(settings, hostname, guard))
  // An import would also load an HTTP client, for every command of the quick start.
  const server = process.getBuiltinModule('node:http').createServer(
    guardedHttp(guard, async (request, response) => {
      if (!intercept?.(request, response, guard)) await (await load())(request, response)
    }),
  )
  limitHttpConnections(server, MAX_CONNECTIONS)
  await new Promise<void>((resolve, reject) => {
    server.listen(port, hostname, resolve).on('error', (error: NodeJS.ErrnoException) => {
      const isBusy = error.code === 'EADDRINUSE'
      const text = `port ${port} is in use; choose another one with --port`
      reject(isBusy ? new LedgerError('PORT_BUSY', text, { cause: error }) : error)
    })
  })
  const shown = host === '0.0.0.0' || host === '::' ? 'localhost' : host
  return {
    url: `http://${formatHostPort({ host: shown, port: (server.address() as AddressInfo).port })}`,
    load,
    close: () => new Promise((resolve) => server.close(() => resolve()).closeAllConnections()),
  }
}

async function loadListener(
  settings: ConsoleSettings,
  hostname: string,
  guard: Guard,
): Promise<RequestListener> {
  const { getRequestListener } = await import('@hono/node-server')
  const { consoleApp, prepareFiles } = await import('@ringledger/console')
  setImmediate(prepareFiles)
  return getRequestListener(consoleApp(settings, guard).fetch, { hostname })
}

export function readPort(text: string): number {
  const port = Number(text)
  if (Number.isInteger(port) && port >= 0 && port <= 65_535) return port
  throw new InvalidArgumentError('It must be a port from 0 to 65535.')
}
