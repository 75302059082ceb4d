/**
 * Authenticates name server requests. Clients ask for routes without a signature, so everybody may
 * read those, and what they show of the brokers. Lists of topics and the KV configuration need any
 * user. A rogue registration would capture all messages, so registrations and all other changes
 * need the signature of an administrator or a broker.
 */
import {
  ACCESS_KEY_FIELD,
  RequestCode as Code,
  type Credentials,
  isSignedWith,
  KNOWN_BROKERS_NAMESPACE,
  type RemotingCommand,
  SUPERSEDED_NAMESPACE,
  secretDigestOf,
} from '@ringledger/protocol'

/** Relays have no credentials, and follow the leaders by the cluster table. */
const OPEN_TO_ALL: ReadonlySet<number> = new Set<number>([
  Code.GET_ROUTEINFO_BY_TOPIC,
  Code.GET_BROKER_CLUSTER_INFO,
  Code.GET_BROKER_MEMBER_GROUP,
])
/**
 * They describe only broker groups. A lost site must learn that it is fenced, also after the
 * secret key has changed.
 */
const OPEN_NAMESPACES: readonly unknown[] = [KNOWN_BROKERS_NAMESPACE, SUPERSEDED_NAMESPACE]
const KV_QUERIES: readonly number[] = [Code.GET_KV_CONFIG, Code.GET_KVLIST_BY_NAMESPACE]
const OPEN_TO_USERS: ReadonlySet<number> = new Set<number>([
  ...KV_QUERIES,
  Code.GET_ALL_TOPIC_LIST_FROM_NAMESERVER,
  Code.GET_TOPICS_BY_CLUSTER,
  Code.GET_SYSTEM_TOPIC_LIST_FROM_NS,
  Code.GET_UNIT_TOPIC_LIST,
  Code.GET_HAS_UNIT_SUB_TOPIC_LIST,
  Code.GET_HAS_UNIT_SUB_UNUNIT_TOPIC_LIST,
])

/**
 * JSON by user, from which `doctor` learns whether the brokers still have the same secret keys. Any
 * of the users may be the one that the brokers sign as, so there is a digest for each.
 */
export function userDigestsOf(users: readonly Credentials[]): string {
  const digestsOf = ({ accessKey, secretKey }: Credentials): string[] =>
    users.map((shared) => secretDigestOf(accessKey, secretKey, shared.secretKey))
  return JSON.stringify(Object.fromEntries(users.map((one) => [one.accessKey, digestsOf(one)])))
}

export function isOpenToAll({ code, ext }: RemotingCommand): boolean {
  return (
    OPEN_TO_ALL.has(code) || (KV_QUERIES.includes(code) && OPEN_NAMESPACES.includes(ext.namespace))
  )
}

/** Whether the signature of any user of the brokers would do, and the request claims to have one. */
export function mayBeOfBrokerUser({ code, ext, body }: RemotingCommand): boolean {
  return OPEN_TO_USERS.has(code) && Boolean(ext[ACCESS_KEY_FIELD]) && body.length === 0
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
