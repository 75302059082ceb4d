/** Commands that move offsets, and that resend, give up or delete messages. */
import { RequestCode } from '@ringledger/protocol'
import { popRequest } from '../../../../packages/broker/src/service/consuming/pop/pop-client-fake.ts'
import { HOUR_MS } from '../../model/setup.ts'
import { GROUP, TOPIC } from '../../remedies/applications.ts'
import type { Drill } from '../../remedies/drill.ts'
import { expireLog, keepHistory, packsIn, troubleBucket } from '../../remedies/storage.ts'
import { type CommandCase, onBrokerGroups, onReplicas } from '../case.ts'

function offsetsAre(group: string, isRight: (offset: number) => boolean) {
  return [0, 1].map((queueId) =>
    onBrokerGroups(({ state }) => isRight(state.offset(TOPIC, group, queueId))),
  )
}

/** The leader's response has this list, and it is empty. */
function listsNo(list: string, code: number, ext: object) {
  return onBrokerGroups(async (_, { address }, { admin }) => {
    return (await admin.read(address, { code, ext }))[list].every(({ count }) => count === 0)
  })
}

async function makeDeadLetters(drill: Drill) {
  const consumer = Object.assign(drill.addConsumer('Audit'), { isFailing: true })
  await consumer.consume()
  return Object.assign(consumer, { isFailing: false })
}

/** Every replica gets segments that are consumed, and that no table needs. */
async function fillSegments({ cluster, producer, consumer }: Drill): Promise<void> {
  for (const broker of cluster.brokers) await producer.send(broker, 30, { sizeBytes: 3_000 })
  await consumer.consume()
}

const NO_DEAD_LETTERS = listsNo('queues', RequestCode.GET_DEAD_LETTERS, { group: 'Audit' })
const FREES_SEGMENTS = {
  scenario: ({ broker }) => ({ broker: { ...broker, deleteWhen: '' } }),
  effects: [
    // Replicas delete in the background, after their next checkpoint.
    (drill: Drill) =>
      drill.pass(6_000).then(() => onReplicas(({ store }) => store.logFirstPosition > 0)(drill)),
  ],
}

/** Where the uploads have stopped, in the trial that runs now. */
let packedTo = 0

export const CASES: readonly CommandCase[] = [
  {
    line: 'resetOffsetByTime -g Billing -t Orders -s 0',
    effects: offsetsAre(GROUP, (offset) => offset === 0),
  },
  {
    line: 'resetOffsetByTime -g Audit -t Orders -s 0',
    effects: offsetsAre('Audit', (offset) => offset === 0),
  },
  {
    line: 'skipAccumulatedMessage -g Billing -t Orders',
    effects: offsetsAre(GROUP, (offset) => offset > 1),
    losesMessages: true,
  },
  {
    line: 'skipAccumulatedMessage -g Audit -t Orders --dropRetries',
    given: ['updateSubGroup -c C -g Audit'],
    async prepare({ admin, cluster, producer }) {
      for (const broker of cluster.brokers) {
        await producer.send(broker, 4)
        // One message becomes a retry, and two stay in flight.
        for (const [maxMsgNums, invisibleTime] of [
          ['2', `${HOUR_MS}`],
          ['1', '100'],
        ]) {
          const fields = { consumerGroup: 'Audit', topic: TOPIC, maxMsgNums, invisibleTime }
          await admin.ask(broker.address, popRequest(fields))
        }
      }
      await cluster.loop.pass(2_000)
    },
    effects: [
      ...offsetsAre('Audit', (offset) => offset > 3),
      // Only the messages that were sent after the command wait.
      onBrokerGroups(async ({ queues, state }, { address }, { admin }) => {
        // Before the command, the stored offsets may not have passed the messages in flight.
        if (state.offset(TOPIC, 'Audit', 0) <= 3) return false
        const ext = { consumerGroup: 'Audit' }
        const { topics } = await admin.read(address, {
          code: RequestCode.GET_MESSAGE_ACCOUNTING,
          ext,
        })
        const backlogOf = (id: number) =>
          queues.maxOffset(TOPIC, id) - state.offset(TOPIC, 'Audit', id)
        return topics.find(({ topic }) => topic === TOPIC).waiting === backlogOf(0) + backlogOf(1)
      }),
    ],
  },
  {
    line: 'cloneGroupOffset -s Billing -d Audit -t Orders',
    given: ['updateSubGroup -c C -g Audit'],
    effects: offsetsAre('Audit', (offset) => offset === 1),
  },
  {
    line: 'deleteGroupOffset -g Audit -t Orders --yes',
    given: ['updateSubGroup -c C -g Audit', 'cloneGroupOffset -s Billing -d Audit -t Orders'],
    effects: offsetsAre('Audit', (offset) => offset < 0),
    isProcedure: true,
    mayAskToWait: true,
  },
  {
    line: 'purgeTopic -t Orders --yes',
    effects: [0, 1].map((queueId) =>
      onBrokerGroups(async (_, { address }, { admin }) => {
        const request = { code: RequestCode.GET_MIN_OFFSET, ext: { topic: TOPIC, queueId } }
        return Number((await admin.ask(address, request)).ext.offset) > 1
      }),
    ),
    losesMessages: true,
  },
  {
    line: 'resendDeadLetters -g Audit -m PULL --yes',
    prepare: makeDeadLetters,
    effects: [NO_DEAD_LETTERS],
  },
  {
    line: 'discardDeadLetters -g Audit --yes',
    prepare: async (drill) => drill.consumers.delete(await makeDeadLetters(drill)),
    effects: [NO_DEAD_LETTERS],
  },
  {
    line: 'resendDeadLetter -g Audit -m PULL -i <offsetMessageId>',
    alreadyDone: /already resent or discarded/,
    async prepare(drill) {
      drill.consumers.delete(await makeDeadLetters(drill))
      return JSON.parse(await drill.mqadmin('deadLetterList -g Audit --json')).letters[0]
    },
    effects: [
      ({ cluster }) => [
        {
          names: [],
          isDone: cluster.brokers.some(
            ({ leader }) => leader.store.queues.find('%RETRY%Audit', 0)?.maxOffset > 0,
          ),
        },
      ],
    ],
  },
  {
    line: 'unblockKey -g Audit -t Orders -b broker-a -i 0 -o 0',
    given: ['updateSubGroup -c C -g Audit -o true'],
    prepare({ admin, broker }) {
      const names = { consumerGroup: 'Audit', topic: TOPIC, queueId: '0' }
      return admin.ask(
        broker.address,
        popRequest({ ...names, order: 'true', maxMsgNums: '1', invisibleTime: `${HOUR_MS}` }),
      )
    },
    effects: [
      onBrokerGroups(({ queues }) => queues.find('%DLQ%Audit', 0)?.maxOffset > 0, 'broker-a'),
    ],
    alreadyDone: /nothing was moved/,
  },
  {
    line: 'abandonedTransactions -c C --discard --yes',
    async prepare({ cluster, producer }) {
      const options = { topic: 'Payments', properties: { TRAN_MSG: 'true', PGROUP: 'P' } }
      for (const broker of cluster.brokers) await producer.send(broker, 2, options)
      await cluster.mqadmin('abandonedTransactions -c C --abandon P'.split(' '))
    },
    effects: [
      listsNo('transactions', RequestCode.GET_ABANDONED_TRANSACTIONS, { topic: '', fromOffset: 0 }),
    ],
  },
  {
    line: 'deleteConsumedCommitLog -c C',
    prepare: fillSegments,
    ...FREES_SEGMENTS,
  },
  {
    line: 'deleteExpiredCommitLog -c C',
    prepare: (drill) => fillSegments(drill).then(() => drill.cluster.age(80 * HOUR_MS)),
    ...FREES_SEGMENTS,
  },
  // RingLedger's brokers have done both already, so only the outputs and the cluster are judged.
  { line: 'cleanExpiredCQ -c C', effects: [] },
  { line: 'cleanUnusedTopic -c C', effects: [] },
  {
    line: 'tier skip -b broker-a --yes',
    layout: 'replicas=3 bucket',
    async prepare(drill) {
      const bucket = await troubleBucket(drill)
      await keepHistory(drill)
      bucket.faultOf = () => 'throttle'
      await drill.producer.send(drill.broker, 4)
      // docs/operate/history.md: the accounting also counts the messages "of a pack that the leader
      // still has in memory", so it differs from what a consumer misses.
      drill.consumers.clear()
      await expireLog(drill)
      packedTo = drill.leader.store.state.history.packedTo
    },
    effects: [onBrokerGroups(({ state }) => state.history.packedTo > packedTo, 'broker-a')],
  },
  {
    line: 'tier lost -b broker-a --yes',
    layout: 'replicas=3 bucket',
    async prepare(drill) {
      const bucket = await troubleBucket(drill)
      await keepHistory(drill)
      await drill.producer.send(drill.broker, 4)
      await drill.consumer.consume()
      await (await expireLog(drill))()
      for (const key of packsIn(bucket)) bucket.objects.delete(key)
    },
    effects: [
      onBrokerGroups(async (_, { name }, { cluster }) => {
        return (await cluster.mqadmin(['tier', 'lost', '-b', name])).output.includes(
          'no pack is lost',
        )
      }, 'broker-a'),
    ],
  },
]
