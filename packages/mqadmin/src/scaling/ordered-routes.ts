/** Updates and checks what the name servers publish about an ordered topic whose route changes. */
import { shellWord } from '@ringledger/base'
import {
  asJsonObject,
  isWriteable,
  numberMember,
  objectsMember,
  parseJsonBody,
  RequestCode,
  ResponseCode,
  textMember,
} from '@ringledger/protocol'
import type { Admin } from '../client/admin.ts'
import { changeNameServers } from '../client/change.ts'
import { ORDER_NAMESPACE } from '../queries/server-settings.ts'
import type { Topic } from './tables.ts'

const MAX_BROKERS = 10_000

export interface Target {
  readonly name: string
  /** The topic on each broker group that has it, after the change. */
  readonly topics: ReadonlyMap<string, Topic>
  /** The broker group that joins or leaves. */
  readonly brokerName: string
  readonly joins: boolean
}

/** The broker groups in an `orderTopicConf`, such as `broker-a:8;broker-b:8`. */
export function namesIn(order: string): string[] {
  return order.split(';').map((part) => part.split(':', 1)[0] as string)
}

/** Java producers follow this list, and ignore permissions. False: nothing had to change. */
export async function putOrder(admin: Admin, target: Target): Promise<boolean> {
  const ext = { namespace: ORDER_NAMESPACE, key: target.name }
  const question = { code: RequestCode.GET_KV_CONFIG, ext, accept: [ResponseCode.QUERY_NOT_FOUND] }
  const values = (await admin.invokeEachNameServer(question)).map(
    ({ response }) => response?.ext.value,
  )
  const known = values.find((value) => value !== undefined)
  if (known === undefined) return false
  const value = changedOrder(known, target)
  if (value === '' || values.every((one) => one === value)) return false
  await changeNameServers(admin, { code: RequestCode.PUT_KV_CONFIG, ext: { ...ext, value } })
  return true
}

function changedOrder(order: string, { topics, brokerName, joins }: Target): string {
  const writable = [...topics]
    .filter(([, { perm }]) => isWriteable(perm))
    .map(([name, { writeQueueNums }]) => `${name}:${writeQueueNums}`)
  const isOwn = (part: string): boolean => part.startsWith(`${brokerName}:`)
  const parts = order.split(';').filter((part) => part !== '')
  if (joins) return parts.some(isOwn) ? order : [...parts, ...writable.filter(isOwn)].join(';')
  const rest = parts.filter((part) => !isOwn(part))
  return (rest.length > 0 ? rest : writable).join(';')
}

/** Names a name server that does not publish the new route yet, and why. */
export async function unpublished(admin: Admin, target: Target): Promise<string | undefined> {
  const { name, topics, brokerName } = target
  const ext = { topic: name, acceptStandardJsonOnly: true }
  const accept = [ResponseCode.TOPIC_NOT_EXIST]
  const question = { code: RequestCode.GET_ROUTEINFO_BY_TOPIC, ext, accept }
  let first: ReadonlyMap<string, boolean> | undefined
  for (const { address, response } of await admin.invokeEachNameServer(question)) {
    if (response === undefined) return `the name server ${address} to respond`
    const listed = writabilityIn(response.body)
    const hasOpen = [...listed.values()].includes(true)
    first ??= listed
    for (const [group, { perm }] of topics) {
      // An operator may have turned off another broker group's writes at the name servers.
      const mayBeWiped = group !== brokerName && hasOpen
      const isWanted = isWriteable(perm) && (!mayBeWiped || first.get(group) === true)
      if (listed.get(group) === isWanted) continue
      const isWiped = isWanted && listed.has(group)
      const hint = isWiped
        ? ` (if its writes are off: mqadmin addWritePerm -b ${shellWord(group)})`
        : ''
      return `the name server ${address} to update ${group} in the route of ${name}${hint}`
    }
  }
  return undefined
}

function writabilityIn(body: Buffer): Map<string, boolean> {
  if (body.length === 0) return new Map()
  const route = asJsonObject(parseJsonBody(body), 'the route')
  const queues = objectsMember(route, 'queueDatas', MAX_BROKERS)
  return new Map(
    queues.map((data) => [
      textMember(data, 'brokerName'),
      isWriteable(numberMember(data, 'perm', 0)),
    ]),
  )
}
