/** Deliberate bugs in routing, scaling and gRPC, which only seeds with several broker groups find. */
import type { Scenario, Workload } from '../settings.ts'

const SCALING = 'mqadmin/src/scaling/'

function bug(
  name: string,
  breaks: string,
  path: string,
  find: string,
  replace: string,
  workload: Workload,
) {
  // Outages and name server restarts are in every seed that does not scale.
  const suits = ({ scales, workloads }: Scenario): boolean => {
    return scales !== path.startsWith('name-server/') && workloads.includes(workload)
  }
  return { name, breaks, file: `packages/${path}`, find, replace, seeds: 40, suits }
}

export const CLUSTER_MUTATIONS = [
  bug(
    'pause-skips-fast-path',
    'producers with an old route send while the keys move',
    'broker/src/service/common/topics/topics.ts',
    '!isPaused(config)',
    'true',
    'marked',
  ),
  bug(
    'pause-skips-slow-path',
    'a paused topic accepts sends',
    'broker/src/service/producing/send/send.ts',
    'isPaused(context.topics.get(config.topicName))',
    'false',
    'lite',
  ),
  bug(
    'own-group-first',
    'the queue of a key depends on the broker group that gets the call',
    'broker/src/service/grpc/broker-groups.ts',
    'left.name < right.name',
    'left.isOwn',
    'fifo',
  ),
  bug(
    'key-route-shifted',
    'the fast path gives a key another queue than the broker thread',
    'hot-path/src/key-route.ts',
    'route.firstQueue',
    '(route.firstQueue + 1)',
    'fifo',
  ),
  bug(
    'forwarded-key-rehashed',
    'a forwarded key gets another queue than a direct one',
    'broker/src/service/grpc/sends.ts',
    'queueId >= 0',
    'false',
    'fifo',
  ),
  bug(
    'backlog-not-awaited',
    'new messages overtake the backlog of their old queue',
    `${SCALING}ordered-switch.ts`,
    'waiting.size > 0',
    'false',
    'marked',
  ),
  bug(
    'resumed-before-refresh',
    'sends resume while producers still have the old route',
    `${SCALING}ordered-switch.ts`,
    'nowMs + ROUTE_INTERVAL_MS',
    'nowMs',
    'listed',
  ),
  bug(
    'interruption-forgotten',
    'topics stay paused after an interrupted command was repeated',
    `${SCALING}ordered-switch.ts`,
    'open.some(({ topic }) => attributeOf(topic, SENDS_PAUSED) !== undefined)',
    'false',
    'fifo',
  ),
  bug(
    'order-list-kept',
    'Java producers keep sending to a drained broker group',
    `${SCALING}ordered-routes.ts`,
    'parts.filter((part) => !isOwn(part))',
    'parts',
    'listed',
  ),
  bug(
    'lite-not-ordered',
    'lite topics move without a pause',
    `${SCALING}keyed-topics.ts`,
    "type === 'LITE'",
    'false',
    'lite',
  ),
  bug(
    'drain-forgets-timers',
    'a broker group with pending timer messages is called empty',
    `${SCALING}remaining.ts`,
    'deadLetters + timers + transactions + pops',
    'deadLetters + transactions + pops',
    'plain',
  ),
  bug(
    'routes-unsorted',
    "Go's keys move when name servers list the broker groups in different orders",
    'name-server/src/route-view.ts',
    '[...(routes.topics.get(topic) ?? [])].sort(byName)',
    '[...(routes.topics.get(topic) ?? [])]',
    'marked',
  ),
  bug(
    'departed-forgotten',
    'the keys of gRPC move while a broker group is down',
    'name-server/src/handlers/topics.ts',
    'routes.absentWriteQueues(topic, name)',
    '0',
    'fifo',
  ),
  bug(
    'static-foreign-queue',
    'a broker group accepts sends to a static queue that another one holds',
    'broker/src/service/producing/send/send.ts',
    'own.includes(queueId)',
    'true',
    'static',
  ),
  bug(
    'static-drained',
    'a broker group with queues of a static topic is drained',
    'mqadmin/src/commands/drain.ts',
    'fixed.length > 0',
    'false',
    'static',
  ),
]
