/** What the consumer behind a pull subscribes to, and whether it must leave messages to others. */
import { isRetryTopic, isToolRead, PullSysFlag } from '@ringledger/protocol'
import type { PullRequest } from '../../../shared/pull-header.ts'
import type { Needs } from '../context.ts'
import { BROADCASTING } from '../groups/members/consumer-groups.ts'
import { type Subscription, takesAll } from '../groups/members/subscription.ts'
import { type Contest, contestOf, pullRetryContestOf } from '../scan/contest.ts'

/** By topic. Undefined if the consumer has told none, or none that is as new as its pull. */
export function ownSubscriptionsOf(
  connectionId: number,
  { group, topic, subVersion }: PullRequest,
  { consumers }: Needs<'consumers'>,
): ReadonlyMap<string, Subscription> | undefined {
  const member = consumers.registered(group)?.members.get(connectionId)
  const report = member ? member.report : consumers.registration.reportOf(connectionId, group)
  if ((report?.subscriptions.get(topic)?.subVersion ?? -1) >= subVersion)
    return report?.subscriptions
  const isCurrent = (member?.declaredVersion ?? -1) >= subVersion
  return isCurrent ? member?.declaration?.subscriptions : undefined
}

interface Pull {
  readonly connectionId: number
  readonly pull: PullRequest
  readonly subscription: Subscription
}

export function pullContestOf(
  checked: Pull,
  context: Needs<'consumers' | 'offsets'>,
): Contest | undefined {
  const { connectionId, pull, subscription } = checked
  const own = isRetryTopic(pull.topic) ? ownSubscriptionsOf(connectionId, pull, context) : undefined
  const contest = own
    ? pullRetryContestOf(context, pull.group, own.values())
    : contestOf(context, pull.group, subscription)
  return contest && sharesOffsets(checked, context) ? contest : undefined
}

function sharesOffsets(
  { connectionId, pull }: Pull,
  { consumers, offsets }: Needs<'consumers' | 'offsets'>,
): boolean {
  if (isToolRead(pull.group, pull.sysFlag)) return false
  const registered = consumers.registered(pull.group)
  const declaration = registered?.members.get(connectionId)?.declaration
  if (declaration === undefined) {
    if (mayChooseItself(pull) && offsets.filterMarks.isUnfiltered(pull)) return false
    const report = consumers.registration.reportOf(connectionId, pull.group)
    return (report ?? registered ?? consumers.inherited(pull.group))?.messageModel !== BROADCASTING
  }
  // `DefaultMQPullConsumer` declares all tags. Its application chooses queue, offset and filter.
  const declared = declaration.subscriptions.get(pull.topic)
  const choosesItself = !isRetryTopic(pull.topic) && declared !== undefined && takesAll(declared)
  return !declaration.isBroadcasting && !choosesItself
}

/** `DefaultMQPullConsumer` may pull before its heartbeat has come, and would wait for itself. */
function mayChooseItself({ sysFlag }: PullRequest): boolean {
  return (sysFlag & (PullSysFlag.SUBSCRIPTION | PullSysFlag.LITE_PULL)) === PullSysFlag.SUBSCRIPTION
}
