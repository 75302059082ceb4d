/**
 * Opens a port of `ringledger relay`, so that a successor can listen beside it during a planned
 * restart. The kernel would let any two processes of a user share the port, so each listener says
 * on a Unix socket what it serves. Invariant: a port is shared only with a relay that serves the
 * same, and only once the newcomer can serve as well as that one.
 */
import { once } from 'node:events'
import { connect, createServer, type Server } from 'node:net'
import { IS_LINUX, LedgerError } from '@ringledger/base'
import { type ListenAddress, listenOn, probePort } from '../listen.ts'
import type { NetworkLog } from '../log.ts'

export interface PortService {
  /** What clients get at the port, such as a broker group's name. */
  readonly name: string
  /** Two relays belong to the same cluster if they have one of these in common. */
  readonly nameServers: readonly string[]
  readonly log: NetworkLog
  /** Absent: it can serve from the start. */
  readonly readiness?: {
    /** Why it cannot serve now; empty if it can. */
    problem(): string
    /** Resolves when it can for the first time. */
    readonly reached: Promise<void>
    readonly limitMs?: number
  }
}

interface Greeting {
  readonly pid: number
  readonly name: string
  readonly nameServers: readonly unknown[]
  readonly isServing: boolean
}

/** A relay that is still draining keeps its slot, so two are not enough. */
const SLOTS = [0, 1, 2, 3]
const MAX_GREETING_BYTES = 64 * 1024
const GREETING_LIMIT_MS = 5_000
/** For a successor to reach the name servers and the leader. */
const READINESS_LIMIT_MS = 10_000

/**
 * Like `listenOn`. Only Linux shares ports in this way.
 * @throws LedgerError PORT_BUSY, BAD_CONFIG
 */
export async function listenAsRelay(
  server: Server,
  address: ListenAddress,
  service: PortService,
): Promise<number> {
  if (!IS_LINUX || address.port === 0) return await listenOn(server, address)
  const predecessor = await probePort(address).then(
    () => undefined,
    (error: unknown) => admit(address, service, error),
  )
  const port = await listenOn(server, { ...address, reusePort: true })
  await greet(server, address, service)
  if (predecessor !== undefined) {
    const line = `sharing port ${port} with the relay of process ${predecessor.pid}, until that one is stopped`
    service.log('info', line)
  }
  return port
}

/** Whether a further relay listens on a port that this one has opened with `listenAsRelay`. */
export async function isPortShared(address: ListenAddress): Promise<boolean> {
  return IS_LINUX && (await listenersOf(address)).length > 1
}

/** Returns the relay that has the port, as soon as this one may join it. */
async function admit(
  address: ListenAddress,
  { name, nameServers, readiness }: PortService,
  error: unknown,
): Promise<Greeting> {
  const isBusy = error instanceof LedgerError && error.code === 'PORT_BUSY'
  const [other] = isBusy ? await listenersOf(address) : []
  if (other === undefined) throw error
  const owner = `port ${address.port} on ${address.host} is in use by the relay of process ${other.pid}`
  if (other.name !== name || !nameServers.some((one) => other.nameServers.includes(one))) {
    const serves = `${other.name} of ${other.nameServers.join(';')}`
    const line = `${owner}, which serves ${serves}; stop that process or set another port`
    throw new LedgerError('PORT_BUSY', line)
  }
  if (readiness === undefined || !other.isServing) return other
  const limit = Promise.withResolvers<void>()
  const timer = setTimeout(limit.resolve, readiness.limitMs ?? READINESS_LIMIT_MS)
  await Promise.race([readiness.reached, limit.promise])
  clearTimeout(timer)
  const problem = readiness.problem()
  if (problem === '') return other
  throw new LedgerError('PORT_BUSY', `${owner}, which this one cannot replace: ${problem}`)
}

/** The abstract namespace needs no file, and belongs to the network namespace as the port does. */
function slotPath({ host, port }: ListenAddress, slot: number): string {
  return `\0ringledger-relay ${slot} ${port} ${host.slice(0, 64)}`
}

/** Without a free slot the relay serves all the same, but has to stop before its successor starts. */
async function greet(server: Server, address: ListenAddress, service: PortService): Promise<void> {
  const { name, nameServers, readiness } = service
  const greeter = createServer((socket) => {
    const isServing = (readiness?.problem() ?? '') === ''
    const greeting: Greeting = { pid: process.pid, name, nameServers, isServing }
    // 'close' follows an error.
    socket.on('error', () => {})
    socket.end(server.listening ? JSON.stringify(greeting) : '', () => socket.destroy())
  })
  greeter.on('error', () => {}).unref()
  server.once('close', () => greeter.close())
  for (const slot of SLOTS) {
    await once(greeter.listen(slotPath(address, slot)), 'listening').catch(() => {})
    if (greeter.listening) return
  }
}

async function listenersOf(address: ListenAddress): Promise<Greeting[]> {
  const texts = await Promise.all(SLOTS.map((slot) => textAt(slotPath(address, slot))))
  return texts.flatMap((text) => greetingOf(text) ?? [])
}

function textAt(path: string): Promise<string> {
  return new Promise((resolve) => {
    let text = ''
    const socket = connect({ path, signal: AbortSignal.timeout(GREETING_LIMIT_MS) })
    // 'close' follows an error.
    socket.setEncoding('utf8').on('error', () => {})
    socket.on('data', (more: string) => {
      text += more
      if (text.length > MAX_GREETING_BYTES) socket.destroy()
    })
    socket.once('close', () => resolve(text))
  })
}

function greetingOf(text: string): Greeting | undefined {
  try {
    const { pid, name, nameServers, isServing } = JSON.parse(text)
    const isValid = Number.isInteger(pid) && typeof name === 'string' && Array.isArray(nameServers)
    return isValid ? { pid, name, nameServers, isServing: isServing === true } : undefined
  } catch {
    // The slot is free, or its relay no longer listens.
    return undefined
  }
}
