/**
 * The clients that access control has recently rejected, for `mqadmin doctor`. Remoting clients
 * only log such a rejection, and then look like a consumer group that nobody uses. Invariants: the
 * table is bounded; a permission that was granted since is not reported.
 */

import type { Need } from '@ringledger/acl'
import type { Clock } from '@ringledger/base'
import type {
  AccessProblem,
  ClientRole,
  GrantProposal,
  RejectedClient,
  RejectedConsumer,
} from '@ringledger/protocol'
import { codesOfKind, isSystemGroup } from '@ringledger/protocol'
import { ACTIONS } from '@ringledger/store/state'
import { isGrpcCall } from '../../shared/leader-requests.ts'
import {
  type ClientNames,
  clientRoleOf,
  topicIn,
  validNames,
} from '../common/context/client-subject.ts'
import { RecentRejections } from '../common/context/recent-rejections.ts'
import type { BrokerRequest, Caller } from '../common/context/request.ts'
import { needsOf, type RuleEnvironment } from './needs.ts'
import { accessKeyOf } from './request-signer.ts'

/** Of one request, so many consumer groups and so many missing permissions are kept. */
const NAMES_PER_REQUEST = 10
const NAME_CHARACTERS = 255

/** A consumer that is denied these never gets as far as a pull. */
const BEFORE_PULLS = codesOfKind('rebalance')
const GRPC_ROLES: ReadonlyMap<string | undefined, ClientRole> = new Map<string, ClientRole>([
  ['SendMessage', 'producer'],
  ['ReceiveMessage', 'consumer'],
])

interface Entry extends ClientNames {
  readonly role: ClientRole
  readonly user: string
  readonly denial:
    | { readonly caller: Caller; readonly code: number; readonly need: Need }
    | undefined
}

export interface PermissionSource {
  allows(caller: Caller | undefined, code: number, need: Need): boolean
  proposeGrant(caller: Caller, need: Need): GrantProposal
  isInFile?(username: string): boolean
}

interface Dependencies {
  readonly clock: Clock
  readonly world: RuleEnvironment
}

export class DeniedClients {
  readonly #dependencies: Dependencies
  readonly #gate: PermissionSource
  /** They are apart, so that clients without a user cannot displace the others. */
  readonly #denied = new RecentRejections<Entry>()
  readonly #unauthenticated = new RecentRejections<Entry>()

  constructor(dependencies: Dependencies, gate: PermissionSource) {
    this.#dependencies = dependencies
    this.#gate = gate
  }

  /** For any rejected request. Without a `caller` it was not authenticated, and its body is not read. */
  noteRequest(request: BrokerRequest, caller: Caller | undefined, claimedUser?: string): void {
    const { code, ext } = request
    const role = isGrpcCall(code) ? GRPC_ROLES.get(ext.method) : roleOf(code)
    if (role === undefined) return
    if (caller !== undefined) {
      this.noteNeeds(caller, code, needsOf(request, this.#dependencies.world) ?? [])
      return
    }
    const names = role === 'consumer' ? { group: ext.consumerGroup } : { topic: topicIn(request) }
    this.#add(role, names, claimedUser ?? accessKeyOf(request), undefined)
  }

  /** One missing permission fails a heartbeat for all consumer groups of its client. */
  noteNeeds(caller: Caller | undefined, code: number, needs: readonly Need[]): void {
    const role = roleOf(code)
    if (caller === undefined || role === undefined) return
    const named = needs.filter(({ name }) => name !== '' && name.length <= NAME_CHARACTERS)
    const missing = named.values().filter((need) => !this.#gate.allows(caller, code, need))
    const groups = new Set(named.filter(({ type }) => type === 'Group').map(({ name }) => name))
    for (const need of missing.take(NAMES_PER_REQUEST)) {
      const add = (names: ClientNames): void =>
        this.#add(role, names, caller.username, { caller, code, need })
      if (role === 'consumer') {
        for (const group of groups.values().take(NAMES_PER_REQUEST)) add({ group })
      } else if (need.type === 'Topic') add({ topic: need.name })
    }
  }

  /**
   * The consumers for which one rejection proves a problem. `awaitsConsumer`: whether a failed
   * authentication matters to this consumer group.
   */
  recent(awaitsConsumer: (group: string) => boolean): RejectedConsumer[] {
    const nowMs = this.#dependencies.clock.monotonicMs()
    return [...this.#denied.recent(nowMs), ...this.#unauthenticated.recent(nowMs)].flatMap(
      (entry) => {
        const { group, denial } = entry
        if (group === undefined || (denial === undefined && !awaitsConsumer(group))) return []
        const problem = this.#problemOf(entry)
        return problem === undefined ? [] : { group, ...problem }
      },
    )
  }

  lasting(): RejectedClient[] {
    const nowMs = this.#dependencies.clock.monotonicMs()
    const all = [...this.#denied.lasting(nowMs), ...this.#unauthenticated.lasting(nowMs)]
    return all.flatMap(({ detail, ...series }) => {
      const { role, group, topic } = detail
      const access = this.#problemOf(detail)
      return access ? { role, group, topic, ...series, cause: 'access', remark: '', access } : []
    })
  }

  /** Undefined if the permission was granted since. */
  #problemOf({ user, denial }: Entry): AccessProblem | undefined {
    if (denial === undefined) return { user }
    const gate = this.#gate
    const { caller, code, need } = denial
    if (gate.allows(caller, code, need)) return undefined
    const actions = ACTIONS.filter((one) => gate.allows(caller, code, { ...need, actions: [one] }))
    const isInFile = gate.isInFile?.(user) ?? false
    const resource = `${need.type}:${need.name}`
    return { user, resource, actions, isInFile, ...gate.proposeGrant(caller, need) }
  }

  #add(role: ClientRole, names: ClientNames, user: string, denial: Entry['denial']): void {
    if (isSystemGroup(names.group ?? '') || user.length > NAME_CHARACTERS) return
    const { group, topic } = validNames(role, names)
    const entries = denial === undefined ? this.#unauthenticated : this.#denied
    const key = JSON.stringify([role, group, topic, user, denial?.need.type, denial?.need.name])
    entries.note(key, { role, group, topic, user, denial }, this.#dependencies.clock.monotonicMs())
  }
}

function roleOf(code: number): ClientRole | undefined {
  return BEFORE_PULLS.has(code) ? 'consumer' : clientRoleOf(code)
}
