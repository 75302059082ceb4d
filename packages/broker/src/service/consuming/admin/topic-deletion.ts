/** Deletes topics (215, 5002), with the retries and request modes of their consumer groups. */
import { requireExt } from '@ringledger/protocol'
import type { StateRecord } from '@ringledger/store/state'
import {
  applied,
  batchesOf,
  confirmed,
  requireServing,
} from '../../common/context/change-responses.ts'
import {
  bodyObject,
  invalid,
  namesListedIn,
  type Response,
  SUCCESS,
} from '../../common/context/request.ts'
import type { Steps } from '../../common/context/sliced-requests.ts'
import { topicToRead } from '../../common/topics/light-topics.ts'
import { isLiteParent } from '../../common/topics/lite-names.ts'
import { popRetryTopicsOf } from '../../common/topics/pop-retry-topics.ts'
import type { RetryPair } from '../../common/topics/retry-users.ts'
import { checkTopicName } from '../../common/topics/system-topics.ts'
import { carryCounts } from '../backlog/message-accounting.ts'
import type { ConsumingContext, Needs, SlicedHandler } from '../context.ts'
import { queuesBelow } from '../groups/lite-queues.ts'
import { PULL, requestModeOf, withRequestMode } from '../groups/members/request-mode.ts'
import {
  hasOpenRetries,
  hasOtherUser,
  isOfDeletedGroup,
  pairsNamed,
  usersOf,
} from '../groups/retry-owners.ts'

export const handleDeleteTopic: SlicedHandler = function* ({ ext }, context) {
  const topic = requireExt(ext, 'topic')
  if (topic.trim() === '') {
    throw invalid('The specified topic is blank.')
  }
  return yield* deleteTopics([topic], context)
}

export const handleDeleteTopicList: SlicedHandler = function* (request, context) {
  return yield* deleteTopics(namesListedIn(bodyObject(request), 'topicList'), context)
}

/** One name that may not be deleted rejects the whole list. */
function* deleteTopics(topics: readonly string[], context: ConsumingContext): Steps<Response> {
  requireServing(context)
  for (const [at, topic] of topics.entries()) {
    // A single deletion keeps its place among the requests that arrive with it.
    if (at > 0) yield
    checkTopicName(topic, context)
    checkNoForeignRetries(topic, context)
  }
  for (const batch of batchesOf(topics)) yield* deleteBatch(batch, context)
  return SUCCESS
}

function* deleteBatch(topics: readonly string[], context: ConsumingContext): Steps {
  const lite: string[] = []
  const pairs: RetryPair[] = []
  const countKeepers: (() => void)[] = []
  const deletionOf = (name: string): StateRecord | undefined =>
    topicToRead(context, name) && { kind: 'deleteTopic', topic: name }
  const firstDeletionOf = (topic: string): StateRecord | undefined => {
    checkNoForeignRetries(topic, context)
    const isLite = isLiteParent(context.topics.get(topic)) || context.lightQueues.count > 0
    for (const queue of isLite ? queuesBelow(topic, context) : []) lite.push(queue.topic)
    // The deletion removes the offsets that tell its consumer groups.
    context.store.state.forEachGroupOfTopic(topic, (group) => pairs.push({ topic, group }))
    countKeepers.push(carryCounts(context, topic, 'skipped'))
    return deletionOf(topic)
  }
  yield* confirmed(topics, firstDeletionOf, context)
  for (const keepCounts of countKeepers) keepCounts()
  const firstRetriesOf = ({ topic, group }: RetryPair): StateRecord | undefined => {
    const [name] = popRetryTopicsOf(topic, group)
    if (!hasOtherUser(context, name, group)) return deletionOf(name)
    // The topic stays for its other users, and this consumer group skips what it has there.
    if (hasOpenRetries(context, name, group) === false) return undefined
    const end = context.store.queues.maxOffset(name, 0)
    return { kind: 'offsets', entries: [[name, group, 0, end]] }
  }
  yield* applied(pairs, firstRetriesOf, context)
  yield* applied(
    pairs,
    ({ topic, group }) => deletionOf(popRetryTopicsOf(topic, group)[1]),
    context,
  )
  yield* applied(lite, deletionOf, context)
  const withoutMode = (name: string): StateRecord | undefined => {
    const group = context.subscriptionGroups.get(name)
    const popped = topics.filter((topic) => requestModeOf(group, topic).mode === 'POP')
    if (group === undefined || popped.length === 0) return undefined
    const config = popped.reduce((rest, topic) => withRequestMode(rest, topic, PULL), group)
    return { kind: 'group', config }
  }
  yield* applied([...context.store.state.groups.keys()], withoutMode, context)
}

/** A name with several meanings may be deleted for another of them. @throws RequestError */
function checkNoForeignRetries(
  name: string,
  context: Needs<'offsets' | 'openWork' | 'store'>,
): void {
  const users = usersOf(context, name)
  if (users.length < 2 && !isOfDeletedGroup(context, name)) return
  for (const { group, topic } of pairsNamed(name)) {
    const isOpen = users.includes(group) && hasOpenRetries(context, name, group)
    if (isOpen === false) continue
    throw invalid(
      `the topic ${name} is kept: it ${isOpen ? 'holds' : 'may hold'} POP retries of consumer ` +
        `group ${group} for topic ${topic}. Repeat the request when they are consumed, or delete ` +
        'that topic or consumer group first',
    )
  }
}
