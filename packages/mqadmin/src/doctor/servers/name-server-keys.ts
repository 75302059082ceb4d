/** Finds secret keys that name servers accept, although the brokers no longer do. */
import { visible } from '@ringledger/base'
import { asJsonObject, parseLenientJson, RequestCode, secretsDiffer } from '@ringledger/protocol'
import type { Admin } from '../../client/admin.ts'
import { RejectedError } from '../../client/errors.ts'
import { answerOf } from '../../client/fact.ts'
import type { ClusterFacts, Fields, Finding, NodeFacts, OldKey } from '../facts/facts.ts'
import { configOf, leads } from '../facts/group-state.ts'
import type { Inquiry } from '../facts/inquiry.ts'
import { usersWithDigests } from '../facts/metadata.ts'

const SUBJECT = 'the keys of name servers'

export async function oldKeysOf(inquiry: Inquiry, facts: ClusterFacts): Promise<OldKey[]> {
  // These have verified the key of this command.
  const leaders = facts.nodes.filter((node) => {
    const config = configOf(node)
    return leads(node) && (config?.authenticationEnabled === 'true' || config?.aclEnable === 'true')
  })
  if (leaders.length === 0) return []
  const rows = new Map<string, ReturnType<typeof rowsOf>>()
  const keysAt = async (address: string): Promise<OldKey[]> => {
    const fact = await inquiry.askIfAllowed(SUBJECT, address, digestsAt)
    if (fact.kind !== 'answered') {
      const { error } = fact
      const hasOtherKey = error instanceof RejectedError && /signature failed/.test(error.reason)
      return hasOtherKey ? [{ address, username: undefined }] : []
    }
    if (fact.value === undefined) inquiry.skip(SUBJECT, address)
    const found: OldKey[] = []
    for (const [username, digests] of Object.entries(fact.value ?? {})) {
      if (!rows.has(username)) rows.set(username, rowsOf(inquiry, leaders, username))
      const isOld = ({ userStatus, passwordDigest }: Fields): boolean =>
        userStatus === 'disable' ||
        [digests].flat().some((one) => secretsDiffer(String(one), String(passwordDigest)))
      if ((await rows.get(username))?.every(isOld)) found.push({ address, username })
    }
    return found
  }
  const responding = facts.nameServers.filter(({ brokers }) => brokers !== undefined)
  return (await Promise.all(responding.map(({ address }) => keysAt(address)))).flat()
}

/** By user. Undefined if the name server's release does not report them. */
async function digestsAt(admin: Admin, address: string): Promise<Fields | undefined> {
  const request = { code: RequestCode.GET_NAMESRV_CONFIG, ext: { withDigest: true } }
  const { users } = (await admin.invokeNameServerAt(address, request)).ext
  return users === undefined ? undefined : asJsonObject(parseLenientJson(users), 'the users')
}

/** The user on each broker group that has it. Undefined unless all of them are known. */
async function rowsOf(
  inquiry: Inquiry,
  leaders: readonly NodeFacts[],
  username: string,
): Promise<Fields[] | undefined> {
  const rows: Fields[] = []
  for (const leader of leaders) {
    const query = (admin: Admin) => usersWithDigests(admin, leader.address, username)
    const users = answerOf(await inquiry.askIfAllowed(SUBJECT, leader.address, query))
    const row = users?.get(username)
    if (row !== undefined) rows.push(row)
    // RocketMQ 4's accounts are not in that list.
    else if (users === undefined || configOf(leader)?.aclEnable === 'true') return undefined
  }
  return rows
}

export function findOldKeys({ oldKeys = [] }: ClusterFacts): Finding[] {
  const byUser = Map.groupBy(oldKeys, ({ username }) => username)
  return Array.from(byUser, ([username, own]) => {
    const user = username === undefined ? 'your user' : `the user ${visible(username)}`
    return {
      kind: 'nameServerKey',
      problem: `at ${own.map(({ address }) => address).join(', ')}, a secret key of ${user} that the brokers do not accept can still change all routes`,
      advice:
        'update or remove that user in namesrv.conf, and restart these name servers one at a time. If the brokers sign as that user, follow docs/operate/security.md#the-brokers instead',
    }
  })
}
