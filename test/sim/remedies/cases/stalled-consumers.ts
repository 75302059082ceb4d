/** Consumers that run, or whose consumer group does, while their messages stay unconsumed. */
import assert from 'node:assert/strict'
import { RequestCode, ResponseCode } from '@ringledger/protocol'
import { APPLICATION } from '../../broker/settings.ts'
import { pop } from '../../clients/pop-consumer.ts'
import { Client } from '../../clients/script-client.ts'
import { CLUSTER } from '../../model/script.ts'
import { Consumer, GROUP, TOPIC } from '../applications.ts'
import type { Case } from '../drill.ts'

const USER = APPLICATION.accessKey

export const CASES: readonly Case[] = [
  {
    kind: 'messagesStranded',
    name: 'the baseline of a closed lane is started',
    async run(drill) {
      const { broker, cluster, consumer, producer } = drill
      await drill.mqadmin(
        `updateSubGroup -c ${CLUSTER} -g ${GROUP} --attributes +lane.property=lane`,
      )
      await consumer.consume()
      await consumer.stop()
      const canary = new Consumer(cluster, `${GROUP}--gray`, TOPIC)
      await canary.connect()
      await drill.pass(1_000)
      await producer.send(broker, 3, { properties: { lane: 'gray' } })
      await canary.stop()
      await drill.pass(90_000)
      const progress = await drill.mqadmin(`consumerProgress -g ${GROUP}`)
      assert.match(progress, /Billing--gray +Orders +broker-a +closed/)
      const advice = await drill.advice(
        /Billing--gray cannot receive up to 3 .*no consumer of Billing/,
      )
      advice.says(/start a push or simple consumer/)
      await consumer.connect()
      await drill.pass(2_000)
      await consumer.consume()
    },
  },
  {
    kind: 'consumerRejected',
    name: 'a user that may only send gets the permission to consume too',
    layout: 'replicas=1',
    async run(drill) {
      const user = `-c ${CLUSTER} -s User:${USER}`
      await drill.consumer.stop()
      await drill.mqadmin(`createAcl ${user} -r Topic:${TOPIC} -a Pub -d Allow`)
      await drill.mqadmin(`deleteAcl ${user} -r Topic:*`)
      await drill.pass(300_000)
      const kinds = async () => (await drill.cluster.doctor()).findings.map(({ kind }) => kind)
      assert.ok((await kinds()).includes('nobodyConsumes'))
      await drill.consumer.connect()
      assert.deepEqual(await kinds(), ['consumerRejected'])
      const advice = await drill.advice(new RegExp(`${GROUP}.*${USER}.*Sub on Topic:${TOPIC}`))
      await drill.follow(advice, 'updateAcl')
      await drill.consumer.connect()
      assert.deepEqual(await kinds(), [])
    },
  },
  {
    kind: 'consumerRejected',
    name: 'a consumer gets the right secret key',
    async run(drill) {
      await drill.consumer.stop()
      const client = new Client(drill.cluster, 'mistyped', { accessKey: USER, secretKey: 'typo' })
      const request = {
        code: RequestCode.GET_CONSUMER_LIST_BY_GROUP,
        ext: { consumerGroup: GROUP },
      }
      assert.equal(
        (await client.ask(drill.broker.address, request)).code,
        ResponseCode.NO_PERMISSION,
      )
      const advice = await drill.advice(/secret key is wrong/)
      advice.says(/give the consumer the access key and the secret key/)
      await drill.consumer.connect()
    },
  },
  {
    kind: 'groupBehind',
    name: 'a listener that hangs with its messages in flight is restarted',
    layout: 'replicas=1',
    async run(drill) {
      const { broker, consumer, producer } = drill
      await consumer.consume()
      await producer.send(broker, 1)
      const fields = { consumerGroup: GROUP, topic: TOPIC, invisibleTime: 620_000 }
      await pop(consumer.client.askAt(broker.address), fields)
      await drill.pass(600_000)
      await consumer.connect()
      const advice = await drill.advice(/1 message on broker-a, the oldest 10 min/)
      await drill.follow(advice, 'consumerProgress')
      advice.says(/restart a consumer that hangs/)
      await consumer.stop()
      await drill.pass(20_000)
      await consumer.consume()
    },
  },
  {
    kind: 'hint',
    name: 'the crashed consumer of one of two topics is started',
    async run(drill) {
      await drill.mqadmin(`updateTopic -c ${CLUSTER} -t Refunds -r 1 -w 1`)
      await drill.consumer.stop()
      const other = drill.addConsumer(GROUP, 'Refunds')
      await other.consume()
      const advice = await drill.advice(/no running consumer subscribes.*Billing in Orders/)
      const progress = await drill.follow(advice, 'consumerProgress')
      progress.says(/2 unconsumed messages of Orders on broker-b/)
      advice.says(/start the missing consumers/)
      await other.stop()
      drill.consumers.delete(other)
      await drill.consumer.consume()
      assert.doesNotMatch((await drill.cluster.doctor()).hints, /Billing/)
    },
  },
  {
    kind: 'hint',
    name: 'a topic that the application has dropped loses its offsets',
    async run(drill) {
      await drill.mqadmin(`updateTopic -c ${CLUSTER} -t Refunds -r 1 -w 1`)
      await drill.consumer.stop()
      drill.consumers.clear()
      await drill.addConsumer(GROUP, 'Refunds').consume()
      const advice = await drill.advice(/no running consumer subscribes.*Billing in Orders/)
      const done = await drill.follow(advice, 'deleteGroupOffset')
      done.says(/skipped unconsumed messages of Orders: 4 for Billing/)
      assert.doesNotMatch((await drill.cluster.doctor()).hints, /Billing/)
    },
  },
]
