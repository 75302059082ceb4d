/**
 * Flow control for reads of cold data: set thresholds (2001), remove one (2002), show all (2003). A
 * threshold is an attribute of its consumer group, so it is replicated and survives a failover.
 */

import { jsonBody, RequestCode, ResponseCode } from '@ringledger/protocol'
import {
  asPermanent,
  COLD_READ_THRESHOLD,
  coldReadThresholdOf,
  type StateRecord,
} from '@ringledger/store/state'
import { changedAttributes, GROUP_RULES } from '../../common/configs/admin-topic-attributes.ts'
import { requireOwnConfig } from '../../common/configs/derived-configs.ts'
import { requireServing, respondWhenApplied } from '../../common/context/change-responses.ts'
import { invalid, RequestError } from '../../common/context/request.ts'
import type { Handler, Needs } from '../context.ts'

const MAX_GROUPS_PER_REQUEST = 1_000

/** The body has a line `group=threshold` for each consumer group. */
const handleUpdate: Handler = ({ body, ticket }, context) => {
  requireServing(context)
  const lines = body.toString('utf8').split('\n')
  const filled = lines.map((line) => line.trim()).filter((line) => line !== '')
  if (filled.length === 0 || filled.length > MAX_GROUPS_PER_REQUEST) {
    throw invalid(`expected 1 to ${MAX_GROUPS_PER_REQUEST} lines of the form group=threshold`)
  }
  const records = filled.map((line) => {
    const [, group, threshold] = /^([^=\s]{1,255})\s*=\s*(\d{1,20})$/.exec(line) ?? []
    if (group === undefined) throw invalid(`expected group=threshold, found ${line.slice(0, 300)}`)
    return groupChange(group, `+${COLD_READ_THRESHOLD}=${threshold}`, context)
  })
  return respondWhenApplied(ticket, context, records)
}

/** The body is the name of the consumer group. It need not have a threshold. */
const handleRemove: Handler = ({ body, ticket }, context) => {
  requireServing(context)
  const group = body.toString('utf8').trim()
  const isSet = coldReadThresholdOf(context.subscriptionGroups.get(group)) !== undefined
  const records = isSet ? [groupChange(group, `-${COLD_READ_THRESHOLD}`, context)] : []
  return respondWhenApplied(ticket, context, records)
}

/** What this replica has served. RocketMQ's default and global thresholds do not exist here. */
const handleInfo: Handler<'store' | 'subscriptionGroups'> = (_request, context) => {
  const { coldReads } = context.store
  const runtime = Array.from(coldReads.readers, ([group, reader]) => {
    const coldAcc = coldReads.periodBytesOf(reader)
    const times = { createTimeMills: reader.firstMs, lastColdReadTimeMills: reader.lastMs }
    return [group, { coldAcc, coldTotal: reader.totalBytes, ...times }] as const
  })
  const thresholds = [...context.subscriptionGroups.all()]
    .map((config) => [config.groupName, coldReadThresholdOf(config)] as const)
    .filter(([, thresholdBytes]) => thresholdBytes !== undefined)
  const info = {
    runtimeTable: Object.fromEntries(runtime),
    configTable: Object.fromEntries(thresholds),
    cgColdReadThreshold: -1,
    globalColdReadThreshold: -1,
    globalAcc: runtime.reduce((sum, [, { coldAcc }]) => sum + coldAcc, 0),
  }
  return { code: ResponseCode.SUCCESS, body: jsonBody(info) }
}

/** Creates the consumer group if its first consumer would. */
function groupChange(
  group: string,
  change: string,
  { store, subscriptionGroups }: Needs<'store' | 'subscriptionGroups'>,
): StateRecord {
  requireOwnConfig(store.state, group)
  const config = subscriptionGroups.get(group) ?? subscriptionGroups.wouldBe(group)
  if (config === undefined) {
    const remark = `consumer group ${group} does not exist`
    throw new RequestError(ResponseCode.SUBSCRIPTION_GROUP_NOT_EXIST, remark)
  }
  const attributes = changedAttributes(config.attributes, change, GROUP_RULES)
  return { kind: 'group', config: { ...asPermanent(config), attributes } }
}

export const ADMIN_COLD_READ_HANDLERS: ReadonlyMap<number, Handler> = new Map<number, Handler>([
  [RequestCode.UPDATE_COLD_DATA_FLOW_CTR_CONFIG, handleUpdate],
  [RequestCode.REMOVE_COLD_DATA_FLOW_CTR_CONFIG, handleRemove],
  [RequestCode.GET_COLD_DATA_FLOW_CTR_INFO, handleInfo],
])
