/** Binds a server to its port, with error messages for operators if that fails. */
import { type AddressInfo, connect, createServer, type Server } from 'node:net'
import { LedgerError, shellWord } from '@ringledger/base'

export interface ListenAddress {
  readonly host: string
  /** 0 means any free port. */
  readonly port: number
  /** Lets several threads share the port, each with its own queue of connections (on Linux). */
  readonly reusePort?: boolean
}

export const LISTEN_BACKLOG = 1024

/** If only an outgoing connection uses the port: how long to wait for it, and how often to try. */
const PASSING_LIMIT_MS = 5_000
const PASSING_RETRY_MS = 100

/**
 * Returns the bound port. Ports above 32767 may be in use by an outgoing connection of this
 * machine. In that case it waits for a while, but not if another process listens there.
 * @throws LedgerError PORT_BUSY if another process listens there, BAD_CONFIG if the address cannot
 * be used
 */
export async function listenOn(server: Server, address: ListenAddress): Promise<number> {
  const endMs = performance.now() + PASSING_LIMIT_MS
  for (;;) {
    const error = await tryListen(server, address)
    if (error === undefined) return (server.address() as AddressInfo).port
    if (error.code !== 'EADDRINUSE' || (await hasListener(address))) throw explain(error, address)
    if (performance.now() >= endMs) throw explainWithoutListener(error, address)
    await new Promise((resolve) => setTimeout(resolve, PASSING_RETRY_MS))
  }
}

function tryListen(
  server: Server,
  { host, port, reusePort = false }: ListenAddress,
): Promise<NodeJS.ErrnoException | undefined> {
  return new Promise((resolve) => {
    const onResult = (error?: NodeJS.ErrnoException): void => {
      server.off('error', onResult).off('listening', onResult)
      resolve(error)
    }
    server.on('error', onResult)
    server.listen({ host, port, reusePort, backlog: LISTEN_BACKLOG }, onResult)
  })
}

/** Whether a process listens there. The port may also be used by an outgoing connection. */
function hasListener({ host, port }: ListenAddress): Promise<boolean> {
  return new Promise((resolve) => {
    const target = host === '0.0.0.0' || host === '::' ? 'localhost' : host
    const socket = connect({ host: target, port }, () => {
      // Connecting to a port without a listener can connect the socket to itself.
      resolve(socket.localPort !== port)
      socket.destroy()
    })
    socket.once('error', () => resolve(false))
  })
}

/**
 * Checks that no other process listens on the port, and returns it. For port 0, it returns one that
 * is free now. Listeners with `reusePort` need this: they would otherwise share the port with
 * another process that uses `reusePort`, too, and clients would reach either.
 * @throws the errors of {@link listenOn}
 */
export async function probePort(address: ListenAddress): Promise<number> {
  const server = createServer()
  const port = await listenOn(server, { ...address, reusePort: false })
  await new Promise((resolve) => server.close(resolve))
  return port
}

function explainWithoutListener(cause: Error, { host, port }: ListenAddress): Error {
  const message =
    `port ${port} on ${host} is in use, probably by an outgoing connection, which keeps it for a ` +
    `minute after its end (list them with: ss -atnp ${shellWord(`sport = :${port}`)}); ` +
    'start again later, and on Linux add the port to net.ipv4.ip_local_reserved_ports'
  return new LedgerError('PORT_BUSY', message, { cause })
}

function explain(error: NodeJS.ErrnoException, { host, port }: ListenAddress): Error {
  const cause = { cause: error }
  switch (error.code) {
    case 'EADDRINUSE':
      return new LedgerError(
        'PORT_BUSY',
        `port ${port} on ${host} is in use by another process; stop that process (find it with: ss -ltnp ${shellWord(`sport = :${port}`)}) or set another port`,
        cause,
      )
    case 'EACCES':
      return new LedgerError(
        'BAD_CONFIG',
        `no permission to listen on port ${port} of ${host}; use port 1024 or higher`,
        cause,
      )
    case 'EADDRNOTAVAIL':
    case 'ENOTFOUND':
      return new LedgerError(
        'BAD_CONFIG',
        `${host} is not an address of this machine; check the configured host`,
        cause,
      )
    case 'ENOTSUP':
      return new LedgerError(
        'BAD_CONFIG',
        `this system does not let several threads share port ${port}; use one network thread`,
        cause,
      )
    default:
      return error
  }
}
