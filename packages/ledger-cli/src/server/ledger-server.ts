/**
 * One `ledger server`: a replica of a Raft group, and a client port. On shutdown, leadership is
 * transferred and in-flight requests complete before the port closes.
 */
import { isLoopbackHost, LedgerError } from '@ringledger/base'
import { type Ledger, type LedgerLog, type LedgerOptions, openLedger } from '@ringledger/engine'
import { readPemFiles, type TlsServerSettings } from '@ringledger/network'
import { addressText, type MemberAddress } from '../peers.ts'
import { type ClientLimits, LedgerListener } from './ledger-listener.ts'
import { LedgerService } from './ledger-service.ts'

export interface LedgerServerOptions {
  /** The options for `openLedger`. */
  readonly ledger: LedgerOptions & { readonly group: string; readonly selfId: string }
  /** The client address of every replica. This one listens on its own. */
  readonly clients: readonly MemberAddress[]
  /** The local address to listen on for clients. Default: this replica's host in `clients`. */
  readonly bindAddress?: string
  /**
   * Serves other hosts without client certificates, so that whoever reaches the port can read and
   * append. Otherwise such a server starts only on a loopback address.
   */
  readonly allowAnonymous?: boolean | undefined
  readonly limits?: Partial<ClientLimits>
  /** TLS with clients; absent: plaintext only. */
  readonly tls?: TlsServerSettings
  readonly log: LedgerLog
}

export interface RunningLedgerServer {
  readonly ledger: Ledger
  readonly clientPort: number
  close(): Promise<void>
}

/** Resolves once clients can connect. @throws LedgerError as `openLedger`, and PORT_BUSY */
export async function startLedgerServer(
  options: LedgerServerOptions,
): Promise<RunningLedgerServer> {
  const { clients, log, tls } = options
  const { group, selfId } = options.ledger
  const own = clients.find(({ id }) => id === selfId)
  if (own === undefined) {
    throw new LedgerError('BAD_CONFIG', `--clients has no address for this replica, ${selfId}`)
  }
  const host = options.bindAddress ?? own.host
  if (!isLoopbackHost(host) && !verifiesClients(tls) && options.allowAnonymous !== true) {
    throw new LedgerError(
      'BAD_CONFIG',
      `whoever reaches the client port at ${host} could read and append: require client certificates (--tls enforcing and --tls-trust), ` +
        'listen on a loopback address, or allow anonymous clients (--allow-anonymous, or allowAnonymous of startLedgerServer)',
    )
  }
  // Unusable certificates must fail the start before the log is opened.
  if (tls !== undefined && tls.mode !== 'disabled' && !tls.selfSigned) readPemFiles(tls)
  const ledger = await openLedger({ ...options.ledger, log })
  const addresses = new Map(clients.map((client) => [client.id, addressText(client)]))
  const service = new LedgerService({ ledger, group, selfId, clients: addresses, log })
  const listener = new LedgerListener({
    host,
    port: own.port,
    service,
    log,
    debugLog: options.ledger.debugLog,
    tls,
    ...(options.limits === undefined ? {} : { limits: options.limits }),
  })
  const close = async (): Promise<void> => {
    await ledger.close()
    service.close()
    // Responses are sent at the end of a turn of the event loop: wait for that.
    await new Promise((resolve) => setImmediate(() => setImmediate(resolve)))
    await listener.close()
  }
  try {
    await listener.listen()
  } catch (error) {
    await close()
    throw error
  }
  addresses.set(selfId, addressText({ host: own.host, port: listener.port }))
  return { ledger, clientPort: listener.port, close }
}

function verifiesClients(tls: TlsServerSettings | undefined): boolean {
  return tls?.mode === 'enforcing' && tls.clientCertificate === 'require' && tls.verifiesClients
}
