/** Unconsumed messages that keep expired segments of the log. */
import assert from 'node:assert/strict'
import { HOUR_MS, SEGMENT_BYTES } from '../../model/setup.ts'
import { GROUP } from '../applications.ts'
import type { Case, Drill } from '../drill.ts'

const KEEPS = { cleanFileForciblyEnable: false, deleteUnconsumedEnable: false }

async function ageBacklog({ broker, cluster, producer }: Drill): Promise<void> {
  await producer.send(broker, 30, { sizeBytes: SEGMENT_BYTES / 5 })
  cluster.age(100 * HOUR_MS)
}

export const CASES: readonly Case[] = [
  {
    kind: 'logKept',
    name: 'a forgotten consumer group is deleted, also right after a failover',
    settings: KEEPS,
    async run(drill) {
      const forgotten = drill.addConsumer('Forgotten')
      await forgotten.consume()
      await forgotten.stop()
      drill.consumers.delete(forgotten)
      await ageBacklog(drill)
      await drill.consumer.consume()
      const advice = await drill.advice(/iB of expired log .* that Forgotten has not consumed/)
      assert.equal(advice.commands.length, 1)
      await drill.restart(drill.leader)
      await drill.mqadmin('doctor --wait 60')
      await drill.follow(advice, 'deleteSubGroup')
      await drill.consumer.consume()
    },
  },
  {
    kind: 'logKept',
    name: 'the consumers catch up, and get every message',
    settings: KEEPS,
    async run(drill) {
      await ageBacklog(drill)
      const advice = await drill.advice(new RegExp(`that ${GROUP} has not consumed`))
      advice.says(/run its consumers until they have caught up/)
      await drill.consumer.consume()
    },
  },
  {
    kind: 'logKept',
    name: 'the backlog of running consumers is skipped',
    settings: KEEPS,
    losesMessages: true,
    async run(drill) {
      await ageBacklog(drill)
      await drill.follow(await drill.advice(), 'skipAccumulatedMessage')
    },
  },
]
