/** A consumer group's lag, offsets and dead letters. Invariant: no broker group is left out. */
import {
  type CallLeader,
  changeLetters,
  type LetterPlace,
  letterBatches,
  letterOriginOf,
  PropertyName,
  parseJsonBody,
  pendingQueuesIn,
  RequestCode,
  ResponseCode,
  type StoredMessage,
  storedGroupIn,
} from '@ringledger/protocol'
import { type ConsumerGroup, type DeadLetter, MessagingError } from './api.ts'
import type { Cluster } from './cluster.ts'
import { asError, isMissing, timeMsOf, unsupported } from './errors.ts'
import { codecOf, Decoded, storedIn } from './message.ts'
import type { Route } from './route.ts'

export function groupOf(
  cluster: Cluster,
  group: string,
  routeOf: (topic: string) => Route,
): ConsumerGroup {
  return {
    name: group,
    async lag(topic) {
      if (topic !== undefined) await routeOf(topic).names()
      return await cluster.servers.retrying(() => lagOf(cluster, group, topic))
    },
    async seek(topic, time) {
      const to = { timestamp: timeMsOf('the time', time), queueId: -1, offset: -1 }
      const ext = { group, topic, ...to, isForce: true, createGroup: true }
      await routeOf(topic).callEach({ code: RequestCode.INVOKE_BROKER_TO_RESET_OFFSET, ext })
    },
    deadLetters: () => deadLettersOf(cluster, group),
  }
}

async function lagOf(cluster: Cluster, group: string, topic: string | undefined): Promise<number> {
  const ext = { consumerGroup: group, topic, withLag: true }
  const responses = await cluster.callEach({ code: RequestCode.GET_CONSUME_STATS, ext })
  let [messages, hasQueues] = [0, false]
  for (const [name, { body }] of responses) {
    const stats = parseJsonBody(body) as { isLagComplete?: boolean; offsetTable: object }
    // Offsets alone would hide the messages in flight and in retry.
    if (stats.isLagComplete === undefined) throw unsupported('lag', `${name} counts only offsets`)
    if (!stats.isLagComplete) throw new MessagingError('UNAVAILABLE', `${name} is still counting`)
    for (const { lag } of Object.values(stats.offsetTable)) {
      hasQueues = true
      messages += lag.messages
    }
  }
  if (!hasQueues) await checkExists(cluster, group)
  return messages
}

/** A mistyped name must not look like a consumer group that has nothing left. */
async function checkExists(cluster: Cluster, group: string): Promise<void> {
  const request = { code: RequestCode.GET_SUBSCRIPTIONGROUP_CONFIG, ext: { group } }
  const responses = await cluster.callEach(request, isMissing)
  if (responses.values().some((response) => storedGroupIn(response, group))) return
  throw new MessagingError('NOT_FOUND', `no broker has the consumer group ${group}`)
}

async function* deadLettersOf(cluster: Cluster, group: string): AsyncGenerator<DeadLetter> {
  const call: CallLeader = (name, request) => cluster.call(name, request)
  try {
    const responses = await cluster.callEach({ code: RequestCode.GET_DEAD_LETTERS, ext: { group } })
    const ranges = [...responses].flatMap(([broker, { body }]) =>
      pendingQueuesIn(body).map((queue) => ({ ...queue, broker })),
    )
    if (ranges.length === 0) await checkExists(cluster, group)
    for await (const { broker, body } of letterBatches(call, group, ranges)) {
      for (const stored of storedIn(body)) yield letterOf(call, group, broker, stored)
    }
  } catch (thrown) {
    const error = asError(thrown)
    const isUnknown = error.responseCode === ResponseCode.REQUEST_CODE_NOT_SUPPORTED
    throw isUnknown ? unsupported('deadLetters', error.message) : error
  }
}

function letterOf(
  call: CallLeader,
  group: string,
  broker: string,
  stored: StoredMessage,
): DeadLetter {
  const { properties, queueId, queueOffset } = stored
  const place: LetterPlace = { broker, queueId, queueOffset }
  const change = async (code: number, consumeMode?: string): Promise<boolean> =>
    (await changeLetters(call, code, { group, consumeMode }, [place])) > 0
  return {
    ...messageOf(stored),
    topic: letterOriginOf(properties.get(PropertyName.RETRY_TOPIC), group),
    reason: properties.get(PropertyName.FAILURE_REASON),
    failedAtMs: stored.storeTimestampMs,
    resend: () =>
      change(RequestCode.RESEND_DEAD_LETTERS).catch((error) => {
        // Without a consumer or a trace of one, the broker cannot know that this client pops.
        if (error?.responseCode !== ResponseCode.CONSUMER_NOT_ONLINE) throw error
        return change(RequestCode.RESEND_DEAD_LETTERS, 'POP')
      }),
    discard: () => change(RequestCode.DISCARD_DEAD_LETTERS),
  }
}

/** A body that cannot be decompressed may be why the message has failed, and is shown as it is. */
function messageOf(stored: StoredMessage): Decoded<Buffer> {
  try {
    return new Decoded(stored, codecOf({}))
  } catch {
    return new Decoded({ ...stored, sysFlag: 0 }, codecOf({}))
  }
}
