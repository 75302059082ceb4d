/** Asks replicas for their status and settings, and leaders for their view of the others. */
import { awaitedReplicasIn, BrokerStatus, RequestCode, ResponseCode } from '@ringledger/protocol'
import { AdminError } from '../../client/errors.ts'
import { answered, answerOf, factOf, factOrDenial } from '../../client/fact.ts'
import { joiningReplicas } from '../../queries/joining-replicas.ts'
import { progressAt } from '../../queries/replica-health.ts'
import { brokerConfig } from '../../queries/server-settings.ts'
import type { NodeFacts, ReplicaLocation } from './facts.ts'
import { asFollower, latestOf, leads, reportsRole, responds } from './group-state.ts'
import type { Inquiry } from './inquiry.ts'

type StatusSample = Pick<NodeFacts, 'status' | 'waitsFor' | 'askedAtMs'>
export type Sample = Omit<NodeFacts, keyof ReplicaLocation>

export async function firstSample(inquiry: Inquiry, address: string): Promise<Sample> {
  const { admin } = inquiry
  const sample = await sampleStatus(inquiry, address)
  const { status } = sample
  if (status.kind !== 'answered') return { ...sample, config: status }
  const config = await inquiry.ask('settings', address, brokerConfig)
  const certificateEndsAtMs = await admin.certificateEndsAtMs(address)
  const isLeader = status.value.or('raftRole', undefined) === 'leader'
  const progress = isLeader ? await factOrDenial(progressAt(admin, address)) : undefined
  return { ...sample, config, certificateEndsAtMs, earlierProgress: answerOf(progress) }
}

/** What a replica says about itself replaces the name servers' records. */
export function nodeOf(location: ReplicaLocation, sample: Sample): NodeFacts {
  const status = answerOf(sample.status)
  const selfId =
    answerOf(sample.config)?.dLegerSelfId || status?.optional('dLegerSelfId') || location.selfId
  const origin = status && {
    siteName: status.optional('siteName'),
    groupId: status.optional('raftGroupId'),
  }
  return { ...location, selfId, ...origin, ...sample }
}

export async function sampleAgain(inquiry: Inquiry, node: NodeFacts): Promise<NodeFacts> {
  if (!responds(node)) return node
  return { ...node, earlier: latestOf(node), ...(await sampleStatus(inquiry, node.address)) }
}

export async function withLeadersView(
  inquiry: Inquiry,
  node: NodeFacts,
  nodes: readonly NodeFacts[],
): Promise<NodeFacts> {
  if (!leads(node) || !reportsRole(node)) return node
  const view = await inquiry.askIfAllowed('replication', node.address, progressAt)
  if (view.kind !== 'answered') return node
  if (view.value === undefined) return asFollower(node)
  const replicas = nodes
    .filter(({ broker }) => broker === node.broker)
    .map((one) => ({ ...one, runtime: latestOf(one) }))
  return { ...node, progress: view.value, joining: await joiningReplicas(inquiry.admin, replicas) }
}

async function sampleStatus(inquiry: Inquiry, address: string): Promise<StatusSample> {
  const request = {
    code: RequestCode.GET_BROKER_RUNTIME_INFO,
    accept: [ResponseCode.SERVICE_NOT_AVAILABLE],
  }
  let fact = await factOf(inquiry.admin.invokeBroker(address, request))
  // Both a replica that has exited and one that has lost its leader close their connections.
  if (fact.kind === 'silent' && fact.error.silence === 'disconnected') {
    fact = await factOf(inquiry.admin.invokeBroker(address, request))
  }
  const askedAtMs = Date.now()
  if (fact.kind !== 'answered') return { status: fact, askedAtMs }
  const { code, remark = 'no reason given', body } = fact.value
  if (code !== ResponseCode.SUCCESS) {
    const waitsFor = awaitedReplicasIn(fact.value)?.join(', ')
    return { status: { kind: 'rejected', error: new AdminError(remark) }, waitsFor, askedAtMs }
  }
  const status = BrokerStatus.decode(body, address)
  const table = { ...status.toJSON() }
  // A later release may extend a field, which must not prevent the other checks.
  for (const field of status.malformedFields) {
    inquiry.skip(field, address, 'in an unknown format: use the tools of that release')
    delete table[field]
  }
  return { status: answered(new BrokerStatus(table, address)), askedAtMs }
}
