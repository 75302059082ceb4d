/**
 * The access gate for `aclEnable=true`. Accounts in RocketMQ 4's ACL files get their permissions
 * from there, and RocketMQ 4's error responses. All other users follow RocketMQ 5's rules. The
 * files are reloaded when they change; if they are invalid, the previous rules stay in effect.
 */

import type { FileAccount, Need } from '@ringledger/acl'
import {
  type AclRules,
  AddressAllowlist,
  digestOf,
  readUsableAclFiles,
  stampOf,
} from '@ringledger/acl'
import { lacksDescriptor } from '@ringledger/base'
import type { GrantProposal } from '@ringledger/protocol'
import { ResponseCode } from '@ringledger/protocol'
import type { AclPaths } from '@ringledger/settings'
import { wasForwarded } from '../../../shared/leader-requests.ts'
import { inheritedNeed, type RequestOrigin } from '../../common/context/authorize.ts'
import type { BrokerService } from '../../common/context/broker-service.ts'
import { type BrokerRequest, type Caller, RequestError } from '../../common/context/request.ts'
import {
  ABOUT_USERS,
  AccessGate,
  type AccessGateDependencies,
  type ClientCommand,
  type RequestGate,
} from '../access-gate.ts'
import { clientHost } from '../client-host.ts'
import { DeniedClients } from '../denied-clients.ts'
import type { Grants } from '../grants.ts'
import { needsOf } from '../needs.ts'
import { Rejections } from '../rejections.ts'
import { accessKeyOf, hasSignatureOf } from '../request-signer.ts'
import { rejectionOf } from './account-permissions.ts'

interface Dependencies extends AccessGateDependencies {
  readonly places: AclPaths
  readonly grants: Pick<Grants, 'onAdmitted' | 'withdraw'>
}

interface Account extends FileAccount {
  readonly white: AddressAllowlist
}

/** The same interval as RocketMQ's. */
const RELOAD_INTERVAL_MS = 5_000

export class AclFileGate implements RequestGate, BrokerService {
  readonly runsOn = 'every node'
  readonly deniedClients: DeniedClients
  readonly #dependencies: Dependencies
  readonly #others: AccessGate
  readonly #rejections: Rejections
  #accounts: ReadonlyMap<string, Account> = new Map()
  #white = new AddressAllowlist([])
  #digest = ''
  #stamp: string
  #nextMs: number

  /** @throws LedgerError BAD_CONFIG if the files cannot be used */
  constructor(dependencies: Dependencies) {
    this.#dependencies = dependencies
    this.deniedClients = new DeniedClients(dependencies, this)
    this.#others = new AccessGate(dependencies, this.deniedClients)
    this.#rejections = new Rejections(dependencies)
    this.#stamp = stampOf(dependencies.places)
    this.#use(readUsableAclFiles(dependencies.places))
    this.#nextMs = dependencies.clock.monotonicMs() + RELOAD_INTERVAL_MS
  }

  get rejections(): number {
    return this.#rejections.count + this.#others.rejections
  }

  get filesDigest(): string {
    return this.#digest
  }

  get nextMs(): number {
    return this.#nextMs
  }

  duty(nowMs: number): boolean {
    if (nowMs < this.#nextMs) return false
    this.#nextMs = nowMs + RELOAD_INTERVAL_MS
    const { places, log } = this.#dependencies
    try {
      const stamp = stampOf(places)
      if (stamp === this.#stamp) return false
      this.#stamp = stamp
      const rules = readUsableAclFiles(places)
      this.#use(rules)
      log(`ACL files reloaded: ${rules.accounts.length} accounts`)
      for (const warning of rules.warnings)
        log(warning, 'access.files_warning', { path: places.directory })
    } catch (error) {
      if (lacksDescriptor(error)) this.#stamp = ''
      const reason = (error as Error).message
      log(`ACL file reload failed, keeping the previous rules: ${reason}`, 'access.reload_failed', {
        path: places.directory,
      })
    }
    return false
  }

  #use(rules: AclRules): void {
    this.#white = new AddressAllowlist(rules.openTo)
    this.#accounts = new Map(
      rules.accounts.map((account) => [
        account.accessKey,
        { ...account, white: new AddressAllowlist([account.openTo]) },
      ]),
    )
    this.#digest = digestOf(rules)
    this.#dependencies.grants.withdraw()
  }

  isInFile(username: string): boolean {
    return this.#accounts.has(username)
  }

  secretOf(username: string): string | undefined {
    return this.#accounts.get(username)?.secretKey ?? this.#others.secretOf(username)
  }

  admit(request: BrokerRequest, command: ClientCommand): Caller | undefined {
    const name = accessKeyOf(request)
    const account = this.#accounts.get(name)
    // Requests about users always need a signature, even from an allowlisted address.
    const isAboutUsers = ABOUT_USERS.has(request.code)
    const host = clientHost(command, request.ticket.connectionId, this.#dependencies)
    if (!isAboutUsers && (this.#white.has(host) || account?.white.has(host))) return undefined
    if (account === undefined && this.#dependencies.users.get(name) !== undefined) {
      return this.#others.admit(request, command)
    }
    const reason = account === undefined ? unknownText(name) : this.#rejection(account, request)
    if (account !== undefined && reason === undefined) {
      const user = { username: name, password: account.secretKey }
      const caller = { username: name, isSuper: account.isAdmin, host }
      if (!wasForwarded(command)) this.#dependencies.grants.onAdmitted(user, caller, request)
      return caller
    }
    const isSigned = account !== undefined && hasSignatureOf(account.secretKey, request)
    const signer = isSigned ? { username: name, isSuper: account.isAdmin, host } : undefined
    this.deniedClients.noteRequest(request, signer)
    throw this.#rejected(request, name, reason ?? '')
  }

  demand(request: RequestOrigin, need: Need): void {
    const { caller, code } = request
    // Only requests from allowlisted addresses are admitted without a user.
    if (caller === undefined) return
    const account = this.#accounts.get(caller.username)
    if (account === undefined && this.#dependencies.users.get(caller.username) === undefined) {
      throw this.#rejected(request, caller.username, unknownText(caller.username))
    }
    if (account === undefined) this.#others.demand(request, need)
    const reason = account && this.#denial(account, code, [need])
    if (reason !== undefined) throw this.#rejected(request, caller.username, reason)
  }

  allows(caller: Caller | undefined, code: number, need: Need): boolean {
    if (caller === undefined) return true
    const account = this.#accounts.get(caller.username)
    if (account !== undefined) return this.#denial(account, code, [need]) === undefined
    const isUser = this.#dependencies.users.get(caller.username) !== undefined
    return isUser && this.#others.allows(caller, code, need)
  }

  proposeGrant(caller: Caller, need: Need): GrantProposal {
    const account = this.#accounts.get(caller.username)
    if (account === undefined) return this.#others.proposeGrant(caller, need)
    const { type, name } = inheritedNeed(need, this.#dependencies.derived)
    if ((type === 'Group' ? account.groups : account.topics).get(name)?.length !== 0) return {}
    const resource = `${type}:${name}`
    return { obstacle: { policyType: 'Custom', resource, actions: ['All'], decision: 'Deny' } }
  }

  #rejected(request: RequestOrigin, username: string, reason: string): RequestError {
    this.#rejections.note(request, username, reason)
    return new RequestError(ResponseCode.SYSTEM_ERROR, `${EXCEPTION}: ${reason}`)
  }

  #rejection(account: Account, request: BrokerRequest): string | undefined {
    const { accessKey, secretKey, isAdmin } = account
    if (!hasSignatureOf(secretKey, request))
      return `Check signature failed for accessKey=${accessKey}`
    if (ABOUT_USERS.has(request.code) && !isAdmin) {
      return rejectionOf(account, request.code, undefined)
    }
    return this.#denial(account, request.code, needsOf(request, this.#dependencies.world))
  }

  #denial(account: Account, code: number, needs: readonly Need[] | undefined): string | undefined {
    const inherited = needs?.map((need) => inheritedNeed(need, this.#dependencies.derived))
    return rejectionOf(account, code, inherited)
  }
}

/** Clients of RocketMQ 4 look for this name. */
const EXCEPTION = 'org.apache.rocketmq.acl.common.AclException'

function unknownText(name: string): string {
  return name === '' ? 'No accessKey is configured' : `No acl config for ${name}`
}
