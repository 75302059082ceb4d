/**
 * Authenticates name server requests. Clients ask for routes without a signature, so everybody may
 * read those, and the brokers' names and addresses in them. Lists and the KV configuration need any
 * user. A rogue registration would capture all messages, so registrations and all other changes
 * need the signature of an administrator or a broker.
 */
import {
  ACCESS_KEY_FIELD,
  RequestCode as Code,
  type Credentials,
  isSignedWith,
  type RemotingCommand,
  SUPERSEDED_NAMESPACE,
  secretDigestOf,
} from '@ringledger/protocol'
import type { Routes } from './routes.ts'

const LISTS: ReadonlySet<number> = new Set<number>([
  Code.GET_KV_CONFIG,
  Code.GET_KVLIST_BY_NAMESPACE,
  Code.GET_BROKER_MEMBER_GROUP,
  Code.GET_ALL_TOPIC_LIST_FROM_NAMESERVER,
  Code.GET_TOPICS_BY_CLUSTER,
  Code.GET_SYSTEM_TOPIC_LIST_FROM_NS,
  Code.GET_UNIT_TOPIC_LIST,
  Code.GET_HAS_UNIT_SUB_TOPIC_LIST,
  Code.GET_HAS_UNIT_SUB_UNUNIT_TOPIC_LIST,
])

/**
 * Who may make a request. `owners`: the users of the name server's own file. Only they need no
 * broker to verify their signature, so operators use them in an outage.
 */
type Audience = 'everybody' | 'users' | 'owners'

/**
 * JSON by user, from which `doctor` learns whether the brokers still have the same secret keys. Any
 * of the users may be the one that the brokers sign as, so there is a digest for each.
 */
export function userDigestsOf(users: readonly Credentials[]): string {
  const digestsOf = ({ accessKey, secretKey }: Credentials): string[] =>
    users.map((shared) => secretDigestOf(accessKey, secretKey, shared.secretKey))
  return JSON.stringify(Object.fromEntries(users.map((one) => [one.accessKey, digestsOf(one)])))
}

export function audienceOf(request: RemotingCommand, routes: Routes): Audience {
  const { code, ext } = request
  if (code === Code.GET_BROKER_CLUSTER_INFO) {
    // Relays have no credentials. Only the response to a signed request has the origins.
    const hasOrigins = (name: string): boolean => routes.directory.originsOf(name) !== undefined
    return hasSignature(request) && routes.brokers.keys().some(hasOrigins) ? 'users' : 'everybody'
  }
  // A lost site must learn that it is fenced, also after a change of the key. It names its id.
  if (code === Code.GET_KV_CONFIG && ext.namespace === SUPERSEDED_NAMESPACE) return 'everybody'
  return LISTS.has(code) ? 'users' : 'owners'
}

/** Whether the request claims to be signed. */
export function hasSignature({ ext }: RemotingCommand): boolean {
  return Boolean(ext[ACCESS_KEY_FIELD])
}

/** Why none of `users` has signed the request; undefined if one has, or if there are none. */
export function signatureProblem(
  request: RemotingCommand,
  users: readonly Credentials[] | undefined,
): string | undefined {
  if (users === undefined) return undefined
  const name = request.ext[ACCESS_KEY_FIELD] ?? ''
  if (name === '') return 'username cannot be null.'
  const user = users.find(({ accessKey }) => accessKey === name)
  if (user === undefined) return `User:${name} is not found.`
  return isSignedWith(user.secretKey, request) ? undefined : 'check signature failed.'
}
