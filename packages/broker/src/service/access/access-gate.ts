/**
 * Authenticates and authorizes every request before its handler runs. Invariant: it fails closed; a
 * request that cannot be decided is rejected. Rejections are counted and logged with a rate limit.
 */

import type { Need } from '@ringledger/acl'
import { entriesOf, Permissions, proposeGrant } from '@ringledger/acl'
import type { Clock, EventLog } from '@ringledger/base'
import type { GrantProposal } from '@ringledger/protocol'
import { type RemotingCommand, RequestCode, ResponseCode } from '@ringledger/protocol'
import type { AccessSettings } from '@ringledger/settings'
import { type DerivedGroups, subjectOf, type UserRow } from '@ringledger/store/state'
import { wasForwarded } from '../../shared/leader-requests.ts'
import { type Authorizer, inheritedNeed, type RequestOrigin } from '../common/context/authorize.ts'
import { type BrokerRequest, type Caller, RequestError } from '../common/context/request.ts'
import type { Connections } from '../common/port/connections.ts'
import { clientHost } from './client-host.ts'
import { DeniedClients } from './denied-clients.ts'
import type { Grants } from './grants.ts'
import { needsOf, ORIGIN_REMEDY, type RuleEnvironment } from './needs.ts'
import { Rejections } from './rejections.ts'
import { accessKeyOf, hasSignatureOf } from './request-signer.ts'
import type { Users } from './users.ts'

export interface AccessGateDependencies {
  readonly settings: AccessSettings
  readonly users: Pick<Users, 'get' | 'permissionsOf'>
  readonly world: RuleEnvironment
  readonly derived: Pick<DerivedGroups, 'parentOf'>
  readonly clock: Clock
  readonly connections: Pick<Connections, 'addressOf'>
  /** Notified of admitted requests that were not forwarded. */
  readonly grants: Pick<Grants, 'onAdmitted'>
  log: EventLog
}

/** The access check in front of the handlers of a broker with users. */
export interface RequestGate extends Authorizer {
  /** Requests rejected since startup. */
  readonly rejections: number
  readonly deniedClients: DeniedClients
  /** Differs between replicas whose ACL files have different rules. */
  readonly filesDigest?: string
  /** The user who signed the request; undefined if none is required. @throws RequestError */
  admit(request: BrokerRequest, command: ClientCommand): Caller | undefined
  /** Whether a request with this code would be authorized now. Counts and logs nothing. */
  allows(caller: Caller | undefined, code: number, need: Need): boolean
  /** The user's secret key; undefined if there is no such user. */
  secretOf(username: string): string | undefined
}

/** The parts of a frame that the gate needs in addition to the request. */
export type ClientCommand = Pick<RemotingCommand, 'flag' | 'remark' | 'ext'>

export class AccessGate implements RequestGate {
  readonly deniedClients: DeniedClients
  readonly #dependencies: AccessGateDependencies
  readonly #rejections: Rejections

  constructor(dependencies: AccessGateDependencies, deniedClients?: DeniedClients) {
    this.deniedClients = deniedClients ?? new DeniedClients(dependencies, this)
    this.#dependencies = dependencies
    this.#rejections = new Rejections(dependencies)
  }

  get rejections(): number {
    return this.#rejections.count
  }

  secretOf(username: string): string | undefined {
    return this.#dependencies.users.get(username)?.password
  }

  /** @throws RequestError NO_PERMISSION */
  admit(request: BrokerRequest, command: ClientCommand): Caller | undefined {
    let caller: Caller | undefined
    try {
      const user = this.#authenticate(request)
      caller = user && this.#callerOf(user, request, command)
      if (this.#needsPermissions(request.code)) this.#authorize(caller, request)
      if (user !== undefined && caller !== undefined && !wasForwarded(command)) {
        this.#dependencies.grants.onAdmitted(user, caller, request)
      }
      return caller
    } catch (error) {
      const username = accessKeyOf(request)
      const isRejection = error instanceof RequestError && error.code === ResponseCode.NO_PERMISSION
      if (!isRejection) throw error
      this.#rejections.note(request, username, error.message)
      this.deniedClients.noteRequest(request, caller)
      throw error
    }
  }

  demand(request: RequestOrigin, need: Need): void {
    const { caller, code } = request
    const { authenticationEnabled, authenticationWhitelist } = this.#dependencies.settings
    // A gRPC call is admitted under a different code than that of its operation.
    const needsUser = authenticationEnabled && !authenticationWhitelist.includes(code)
    const user = needsUser ? this.#currentUser(caller) : undefined
    const reason = typeof user === 'string' ? user : this.#denial(caller, code, need)
    if (reason === undefined) return
    this.#rejections.note(request, caller?.username ?? '', reason)
    throw rejection(reason)
  }

  allows(caller: Caller | undefined, code: number, need: Need): boolean {
    return this.#denial(caller, code, need) === undefined
  }

  proposeGrant(caller: Caller, need: Need): GrantProposal {
    if (typeof this.#currentUser(caller) === 'string') return {}
    const permissions = this.#dependencies.users.permissionsOf(caller.username)
    const inherited = inheritedNeed(need, this.#dependencies.derived)
    return proposeGrant(entriesOf(permissions?.policies), inherited, caller.host)
  }

  #authenticate(request: BrokerRequest): UserRow | undefined {
    const { settings } = this.#dependencies
    const isAboutUsers = ABOUT_USERS.has(request.code)
    if (!settings.authenticationEnabled && !isAboutUsers) return undefined
    const signer = this.#signer(request)
    if (typeof signer !== 'string') return signer
    const needsSigner = isAboutUsers || !settings.authenticationWhitelist.includes(request.code)
    if (needsSigner) throw rejection(signer)
    return undefined
  }

  /** The host of a forwarded request costs a signature check, so it is resolved only if needed. */
  #callerOf(user: UserRow, { code, ticket }: BrokerRequest, command: ClientCommand): Caller {
    const isSuper = user.userType === 'Super'
    const mayMatter = this.#dependencies.settings.authorizationEnabled || ABOUT_USERS.has(code)
    const host =
      mayMatter && !isSuper
        ? clientHost(command, ticket.connectionId, this.#dependencies)
        : undefined
    return { username: user.username, isSuper, host }
  }

  #needsPermissions(code: number): boolean {
    const { authenticationEnabled, authorizationEnabled, authorizationWhitelist } =
      this.#dependencies.settings
    if (ABOUT_USERS.has(code)) return true
    return authenticationEnabled && authorizationEnabled && !authorizationWhitelist.includes(code)
  }

  /** The user whose signature the request has, or why there is none. */
  #signer(request: BrokerRequest): UserRow | string {
    const username = accessKeyOf(request)
    if (username === '') return 'username cannot be null.'
    const user = this.#dependencies.users.get(username)
    if (user === undefined) return `User:${username} is not found.`
    if (user.userStatus === 'disable') return `User:${username} is disabled.`
    return hasSignatureOf(user.password, request) ? user : 'check signature failed.'
  }

  #authorize(caller: Caller | undefined, request: BrokerRequest): void {
    if (caller === undefined) throw rejection(UNSIGNED)
    if (caller.isSuper) return
    const needs = needsOf(request, this.#dependencies.world)
    if (needs === undefined) throw rejection(`request code ${request.code} requires a super user`)
    for (const need of needs) {
      const reason = this.#denial(caller, request.code, need)
      if (reason !== undefined) throw rejection(reason)
    }
  }

  /**
   * Looks the user up again, or says why there is none. A long poll waits after its admission, and
   * a transaction check may come long after the producer's heartbeat.
   */
  #currentUser(caller: Caller | undefined): UserRow | string {
    if (caller === undefined) return UNSIGNED
    const user = this.#dependencies.users.get(caller.username)
    if (user === undefined) return `User:${caller.username} is not found.`
    return user.userStatus === 'disable' ? `User:${caller.username} is disabled.` : user
  }

  #denial(caller: Caller | undefined, code: number, asked: Need): string | undefined {
    if (!this.#needsPermissions(code)) return undefined
    const user = this.#currentUser(caller)
    if (typeof user === 'string') return user
    const { derived, users } = this.#dependencies
    const host = caller?.host
    if (user.userType === 'Super') return undefined
    const need = inheritedNeed(asked, derived)
    const verdict = (users.permissionsOf(user.username) ?? NO_PERMISSIONS).verdict(need, host)
    return verdict === 'allowed' ? undefined : denialText(user, need, host, verdict)
  }
}

const NO_PERMISSIONS = new Permissions({ policies: [] })
const UNSIGNED = 'the request is not signed, so it has no permissions'

/** These requests require an administrator even if authentication is disabled. */
export const ABOUT_USERS: ReadonlySet<number> = new Set<number>([
  RequestCode.AUTH_CREATE_USER,
  RequestCode.AUTH_UPDATE_USER,
  RequestCode.AUTH_DELETE_USER,
  RequestCode.AUTH_GET_USER,
  RequestCode.AUTH_LIST_USER,
  RequestCode.AUTH_CREATE_ACL,
  RequestCode.AUTH_UPDATE_ACL,
  RequestCode.AUTH_DELETE_ACL,
  RequestCode.AUTH_GET_ACL,
  RequestCode.AUTH_LIST_ACL,
  RequestCode.UPDATE_USER_QUOTA,
])

function rejection(reason: string): RequestError {
  return new RequestError(ResponseCode.NO_PERMISSION, reason)
}

function denialText(
  { username }: UserRow,
  { type, name, isOrigin }: Need,
  address: string | undefined,
  verdict: string,
): string {
  const detail = verdict === 'denied' ? 'the decision is deny.' : 'no matched policies.'
  const resource = `${type}:${name === '' ? '*' : name}`
  const from = address ?? 'an unknown address'
  const text = `${subjectOf(username)} has no permission to access ${resource} from ${from}, ${detail}`
  return isOrigin ? `${text} ${ORIGIN_REMEDY}` : text
}
