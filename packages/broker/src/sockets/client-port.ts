/**
 * The client ports of one thread: the replica's own, and that of the group address. Reroutes their
 * connections when the main thread reports a leader change.
 */
import { MAX_QUOTA_DELAY_MS } from '@ringledger/hot-path'
import {
  awaitCondition,
  DRAIN_LIMIT_MS,
  GroupPort,
  RelayWatchers,
  RemotingListener,
  type RemotingListenerOptions,
} from '@ringledger/network'
import {
  followerBrokerId,
  groupListenPortOf,
  type NodeSettings,
  routesListReplicas,
} from '@ringledger/settings'
import { openVipPort, vipPortOf } from '../shared/addresses/vip-port.ts'
import { needsWorkaround } from '../shared/client-workarounds.ts'
import type { ClientPortCommand, ForwarderNote } from '../shared/wiring.ts'
import type { ClientGate } from './client-gate.ts'

type Options = RemotingListenerOptions & Required<Pick<RemotingListenerOptions, 'log'>>

export class ClientPort {
  readonly #gate: ClientGate
  readonly #options: Options
  readonly #listener: RemotingListener
  readonly #group: GroupPort | undefined
  readonly #hasGroupAddress: boolean
  readonly #relays: RelayWatchers
  readonly #settings: NodeSettings

  /** `onRelay` must reach every thread, because all have connections of that forwarder. */
  constructor(
    gate: ClientGate,
    settings: NodeSettings,
    options: Options,
    onRelay: (note: ForwarderNote) => void,
  ) {
    this.#relays = new RelayWatchers(
      (id) => onRelay({ kind: 'followerStops', id }),
      (id) => onRelay({ kind: 'forwarderLost', id }),
    )
    this.#settings = settings
    this.#identify('')
    this.#gate = gate
    this.#options = options
    this.#listener = new RemotingListener(gate, options)
    const group = groupListenPortOf(settings)
    const { forwardingKey: key } = settings
    this.#hasGroupAddress = group !== undefined
    if (key === undefined) return
    const { port, isShared } = group ?? { port: 0, isShared: false }
    this.#group = new GroupPort(this.#listener, {
      port,
      isShared,
      host: options.host,
      vipPort: vipPortOf({ listenPort: port }),
      reusePort: options.reusePort === true,
      key,
      relays: this.#relays,
      splicesGrpc: routesListReplicas(settings) ? { tls: settings.tls?.client } : undefined,
      selfId: settings.dLegerSelfId,
      maxResponseDelayMs: MAX_QUOTA_DELAY_MS,
      isIdle: () => gate.isIdle,
      forwardsFor: ({ id }) => gate.forwardsFor(id),
      endLongPolls: (connection, onEnded) => gate.endLongPolls(connection, onEnded),
      redirectsPoll: (request) => needsWorkaround(request, 'redirectPulls'),
      log: options.log,
    })
  }

  /** The replica's own port; 0 until `listen` has resolved. */
  get port(): number {
    return this.#listener.port
  }

  /** @throws LedgerError PORT_BUSY, BAD_CONFIG */
  async listen(vipPort: number): Promise<void> {
    await this.#listener.listen()
    await openVipPort(this.#listener, vipPort, this.#options.log)
    if (this.#hasGroupAddress) await this.#group?.listen()
  }

  onCommand(command: ClientPortCommand): void {
    if (command.kind === 'resetClients') {
      for (const connection of this.#listener.connections)
        connection.reset('this replica cannot serve, and another one leads')
      return
    }
    if (command.kind === 'groupId') {
      this.#identify(command.groupId)
      return
    }
    if (command.kind === 'drainForwarded') {
      this.#group?.drainForwardedBy(command.followerId)
      return
    }
    if (command.kind === 'forwarderLost') {
      this.#gate.onForwarderLost(command.id)
      return
    }
    if (command.kind === 'formerLeaderDrains') {
      this.#group?.awaitFormerLeader()
      return
    }
    const { leads, action, term = 0 } = command.routing
    this.#group?.route(command.routing)
    this.#relays.update(leads && action === 'serve', term)
    // A gRPC client tries the next address only when its connection fails.
    this.#listener.rejectHttp2(command.isLeaderless)
  }

  /** Resolves when the clients of the group address have moved to other replicas. */
  async leaveGroupAddress(): Promise<void> {
    await this.#group?.leave()
  }

  /** Resolves when the forwarded requests have their responses and all connections are closed. */
  async close(): Promise<void> {
    await awaitCondition(this.#listener.turn, this.#gate.recordHolds(), DRAIN_LIMIT_MS)
    await this.#gate.endForwarding()
    this.#group?.close()
    await this.#listener.close()
  }

  #identify(groupId: string): void {
    const { brokerName, dLegerSelfId } = this.#settings
    this.#relays.identify({ brokerName, followerId: followerBrokerId(dLegerSelfId), groupId })
  }
}
