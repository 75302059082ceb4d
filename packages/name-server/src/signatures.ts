/**
 * Authenticates name server requests. Clients need routes before they know any broker, so everybody
 * may read them. A rogue registration would capture all messages, so registrations and all other
 * changes need the signature of an administrator or a broker.
 */
import {
  ACCESS_KEY_FIELD,
  RequestCode as Code,
  type Credentials,
  isSignedWith,
  type RemotingCommand,
  secretDigestOf,
} from '@ringledger/protocol'

const OPEN_TO_ALL: ReadonlySet<number> = new Set<number>([
  Code.GET_KV_CONFIG,
  Code.GET_KVLIST_BY_NAMESPACE,
  Code.GET_ROUTEINFO_BY_TOPIC,
  Code.GET_BROKER_CLUSTER_INFO,
  Code.GET_ALL_TOPIC_LIST_FROM_NAMESERVER,
  Code.GET_TOPICS_BY_CLUSTER,
  Code.GET_SYSTEM_TOPIC_LIST_FROM_NS,
  Code.GET_UNIT_TOPIC_LIST,
  Code.GET_HAS_UNIT_SUB_TOPIC_LIST,
  Code.GET_HAS_UNIT_SUB_UNUNIT_TOPIC_LIST,
  Code.GET_BROKER_MEMBER_GROUP,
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

/** Why the request is rejected; undefined if it is accepted. Without `users` nobody has to sign. */
export function signatureProblem(
  request: RemotingCommand,
  users: readonly Credentials[] | undefined,
): string | undefined {
  if (users === undefined || OPEN_TO_ALL.has(request.code)) return undefined
  const name = request.ext[ACCESS_KEY_FIELD] ?? ''
  if (name === '') return 'username cannot be null.'
  const user = users.find(({ accessKey }) => accessKey === name)
  if (user === undefined) return `User:${name} is not found.`
  return isSignedWith(user.secretKey, request) ? undefined : 'check signature failed.'
}
