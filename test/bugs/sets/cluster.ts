/** Bugs in routing, scaling and gRPC, which only seeds with several broker groups find. */
import type { Workload } from '../../sim/broker/settings.ts'
import { type Bug, bugSet, type Suits } from '../bug.ts'

function withScaling(workload: Workload): Suits {
  return ({ scales, workloads }) => scales && workloads.includes(workload)
}

/** Outages and name server restarts are in every seed that does not scale. */
function withOutages(workload: Workload): Suits {
  return ({ scales, workloads }) => !scales && workloads.includes(workload)
}

export const CLUSTER: Bug[] = bugSet('cluster', { oracle: 'broker', from: 1_000_000, seeds: 40 }, [
  {
    name: 'pause-skips-fast-path',
    breaks: 'producers with an old route send while the keys move',
    suits: withScaling('marked'),
    edits: [['packages/broker/src/service/common/topics/topics.ts', '!isPaused(config)', 'true']],
  },
  {
    name: 'pause-skips-slow-path',
    breaks: 'a paused topic accepts sends',
    suits: withScaling('lite'),
    edits: [
      [
        'packages/broker/src/service/producing/send/send.ts',
        'isPaused(context.topics.get(config.topicName))',
        'false',
      ],
    ],
  },
  {
    name: 'own-group-first',
    breaks: 'the queue of a key depends on the broker group that gets the call',
    suits: withScaling('fifo'),
    edits: [
      ['packages/broker/src/service/grpc/broker-groups.ts', 'left.name < right.name', 'left.isOwn'],
    ],
  },
  {
    name: 'key-route-shifted',
    breaks: 'the fast path gives a key another queue than the broker thread',
    suits: withScaling('fifo'),
    edits: [['packages/hot-path/src/key-route.ts', 'route.firstQueue', '(route.firstQueue + 1)']],
  },
  {
    name: 'forwarded-key-rehashed',
    breaks: 'a forwarded key gets another queue than a direct one',
    suits: withScaling('fifo'),
    edits: [['packages/broker/src/service/grpc/sends.ts', 'queueId >= 0', 'false']],
  },
  {
    name: 'backlog-not-awaited',
    breaks: 'new messages overtake the backlog of their old queue',
    suits: withScaling('marked'),
    edits: [['packages/mqadmin/src/scaling/ordered-switch.ts', 'waiting.size > 0', 'false']],
  },
  {
    name: 'resumed-before-refresh',
    breaks: 'sends resume while producers still have the old route',
    suits: withScaling('listed'),
    edits: [
      ['packages/mqadmin/src/scaling/ordered-switch.ts', 'nowMs + ROUTE_INTERVAL_MS', 'nowMs'],
    ],
  },
  {
    name: 'interruption-forgotten',
    breaks: 'topics stay paused after an interrupted command was repeated',
    suits: withScaling('fifo'),
    edits: [
      [
        'packages/mqadmin/src/scaling/ordered-switch.ts',
        'open.some(({ topic }) => attributeOf(topic, SENDS_PAUSED) !== undefined)',
        'false',
      ],
    ],
  },
  {
    name: 'order-list-kept',
    breaks: 'Java producers keep sending to a drained broker group',
    suits: withScaling('listed'),
    edits: [
      [
        'packages/mqadmin/src/scaling/ordered-routes.ts',
        'parts.filter((part) => !isOwn(part))',
        'parts',
      ],
    ],
  },
  {
    name: 'lite-not-ordered',
    breaks: 'lite topics move without a pause',
    suits: withScaling('lite'),
    edits: [['packages/mqadmin/src/scaling/keyed-topics.ts', "type === 'LITE'", 'false']],
  },
  {
    name: 'drain-forgets-timers',
    breaks: 'a broker group with pending timer messages is called empty',
    suits: withScaling('plain'),
    edits: [
      [
        'packages/mqadmin/src/scaling/remaining.ts',
        'deadLetters + timers + transactions + pops',
        'deadLetters + transactions + pops',
      ],
    ],
  },
  {
    name: 'routes-unsorted',
    breaks: "Go's keys move when name servers list the broker groups in different orders",
    suits: withOutages('marked'),
    edits: [
      [
        'packages/name-server/src/route-view.ts',
        '[...(routes.topics.get(topic) ?? [])].sort(byName)',
        '[...(routes.topics.get(topic) ?? [])]',
      ],
    ],
  },
  {
    name: 'departed-forgotten',
    breaks: 'the keys of gRPC move while a broker group is down',
    suits: withOutages('fifo'),
    edits: [
      ['packages/name-server/src/handlers/topics.ts', 'routes.absentWriteQueues(topic, name)', '0'],
    ],
  },
  {
    name: 'static-foreign-queue',
    breaks: 'a broker group accepts sends to a static queue that another one holds',
    suits: withScaling('static'),
    edits: [
      ['packages/broker/src/service/producing/send/send.ts', 'own.includes(queueId)', 'true'],
    ],
  },
  {
    name: 'static-drained',
    breaks: 'a broker group with queues of a static topic is drained',
    suits: withScaling('static'),
    edits: [['packages/mqadmin/src/commands/cluster/drain.ts', 'fixed.length > 0', 'false']],
  },
])
