/**
 * Leader lookup and leadership transfer through RocketMQ's controller requests: a broker acts as
 * the controller of its own broker group. CONTROLLER_GET_METADATA_INFO (1005) returns the leader,
 * and CONTROLLER_ELECT_MASTER (1002) transfers leadership to a follower. With `forward=true` a
 * follower accepts it too, and passes it to the leader's core thread, which needs no disk.
 * Invariants: a transfer request gets exactly one response, within `LIMIT_MS`. No transfer starts
 * after the request's `expiresAtMonotonicMs`, or when its connection is known to be closed.
 */
import { extLong, RequestCode, ResponseCode } from '@ringledger/protocol'
import { followerBrokerId } from '@ringledger/settings'
import { ownAddress } from '../../../shared/addresses/own-host.ts'
import type { RoleName } from '../../../shared/core-port-api.ts'
import type { BrokerService } from '../../common/context/broker-service.ts'
import {
  type BrokerRequest,
  RequestError,
  type Response,
  type Ticket,
} from '../../common/context/request.ts'
import { whoLeads } from '../../common/context/role.ts'
import type { Handler, Needs } from '../context.ts'

/** The core thread times out much earlier. */
const LIMIT_MS = 3_000
const ANY_BROKER = -1

interface Transfer {
  readonly ticket: Ticket
  readonly brokerId: number
  readonly deadlineMs: number
  /** The leader and its term when the request arrived. */
  readonly leaderId: string
  readonly term: number
  readonly expiresAtMs: number
  hasStarted: boolean
}

type Context = Needs<'respond' | 'clock' | 'offsets' | 'port' | 'role' | 'settings'>

export class LeaderTransfer implements BrokerService {
  readonly runsOn = 'every node'
  readonly #context: Context
  /** One at a time. */
  #transfer: Transfer | undefined

  constructor(context: Context) {
    this.#context = context
  }

  readonly handlers: ReadonlyMap<number, Handler> = new Map<number, Handler>([
    [RequestCode.CONTROLLER_ELECT_MASTER, (request: BrokerRequest) => this.#elect(request)],
    [RequestCode.CONTROLLER_GET_METADATA_INFO, () => this.#metadata()],
  ])

  get nextMs(): number {
    if (this.#transfer?.hasStarted === false) return 0
    return this.#transfer?.deadlineMs ?? Number.POSITIVE_INFINITY
  }

  duty(nowMs: number): boolean {
    const transfer = this.#transfer
    if (transfer === undefined || nowMs < this.nextMs) return false
    const { role } = this.#context
    if (!transfer.hasStarted) this.#start(transfer)
    else if (role.role === 'follower' && role.leaderId === transfer.leaderId) {
      this.#fail(`${role.leaderId} has not acted on the forwarded request within ${LIMIT_MS} ms`)
    } else this.#fail(`no leader was seen for ${LIMIT_MS} ms`)
    return true
  }

  /** After a stall, the close of a tool that has given up is queued behind its request. */
  onClosed(connectionId: number): void {
    const transfer = this.#transfer
    if (transfer?.hasStarted === false && transfer.ticket.connectionId === connectionId) {
      this.#fail('the connection was closed')
    }
  }

  /** A successful transfer completes in `onRole`, when the new leader is known. */
  onTransferEnded(done: boolean, reason: string): void {
    if (!done) this.#fail(reason)
  }

  onRole(_role: RoleName, term: number, leaderId: string): void {
    const transfer = this.#transfer
    if (transfer === undefined || term <= transfer.term || leaderId === '') return
    const leader = followerBrokerId(leaderId)
    const isWanted =
      transfer.brokerId === ANY_BROKER
        ? leaderId !== transfer.leaderId
        : transfer.brokerId === leader
    if (!isWanted) {
      this.#fail(`${leaderId} became the leader instead of the requested replica`)
      return
    }
    this.#transfer = undefined
    this.#context.respond(transfer.ticket, electedResponse(leader, term))
  }

  #elect(request: BrokerRequest): Response | undefined {
    this.#checkGroup(request)
    const { clock, role } = this.#context
    const follows = role.role === 'follower' && role.leaderId !== ''
    if (!(follows && request.ext.forward === 'true')) this.#requireLeader()
    const wanted = Number(extLong(request.ext, 'brokerId', ANY_BROKER))
    const brokerId = wanted < 0 ? ANY_BROKER : wanted
    const leader = followerBrokerId(role.leaderId)
    if (brokerId === 0 || brokerId === leader) return electedResponse(leader, role.term)
    if (this.#transfer !== undefined) throw transferFailed('another transfer is in progress')
    this.#transfer = {
      ticket: request.ticket,
      brokerId,
      deadlineMs: clock.monotonicMs() + LIMIT_MS,
      leaderId: role.leaderId,
      term: role.term,
      expiresAtMs: Number(extLong(request.ext, 'expiresAtMonotonicMs', Number.MAX_SAFE_INTEGER)),
      hasStarted: false,
    }
    return undefined
  }

  #start(transfer: Transfer): void {
    const { clock, offsets, port, role } = this.#context
    if (clock.monotonicMs() >= Math.min(transfer.expiresAtMs, transfer.deadlineMs)) {
      this.#fail('the request expired before this broker could handle it')
      return
    }
    transfer.hasStarted = true
    if (role.serving) {
      // The successor receives the whole log, but no offsets that are only in memory.
      offsets.flushSoon(clock.monotonicMs())
      offsets.duty(clock.monotonicMs())
    }
    port.transfer(transfer.brokerId)
    // The rest of this round may wait for the disk.
    port.flush()
  }

  #metadata(): Response {
    this.#requireLeader()
    const { settings, role } = this.#context
    const ext = {
      group: settings.brokerName,
      controllerLeaderId: role.leaderId,
      controllerLeaderAddress: ownAddress(settings),
      isLeader: 'true',
    }
    return { code: ResponseCode.SUCCESS, ext }
  }

  #checkGroup({ ext }: BrokerRequest): void {
    const { brokerName, brokerClusterName } = this.#context.settings
    if ((ext.brokerName || brokerName) !== brokerName) {
      throw unknownGroup(`this broker belongs to ${brokerName}, not to ${ext.brokerName}`)
    }
    if ((ext.clusterName || brokerClusterName) !== brokerClusterName) {
      throw unknownGroup(`this broker belongs to ${brokerClusterName}, not to ${ext.clusterName}`)
    }
  }

  #requireLeader(): void {
    const { role } = this.#context
    if (role.serving) return
    throw new RequestError(
      ResponseCode.CONTROLLER_NOT_LEADER,
      `this broker is not the leader: ${whoLeads(role.leaderId)}`,
    )
  }

  #fail(reason: string): void {
    const transfer = this.#transfer
    if (transfer === undefined) return
    this.#transfer = undefined
    const { code, message } = transferFailed(reason)
    this.#context.respond(transfer.ticket, { code, remark: message })
  }
}

/** The leader, in the format of RocketMQ's controller; the epoch is the Raft term. */
function electedResponse(brokerId: number, term: number): Response {
  const ext = {
    masterBrokerId: String(brokerId),
    masterEpoch: String(term),
    syncStateSetEpoch: String(term),
  }
  return { code: ResponseCode.SUCCESS, ext }
}

function transferFailed(reason: string): RequestError {
  return new RequestError(
    ResponseCode.CONTROLLER_ELECT_MASTER_FAILED,
    `leadership transfer failed: ${reason}`,
  )
}

function unknownGroup(reason: string): RequestError {
  return new RequestError(ResponseCode.CONTROLLER_BROKER_METADATA_NOT_EXIST, reason)
}
