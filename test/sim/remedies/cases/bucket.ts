/** A bucket that is unavailable, that a proxy responds for, or that has lost packs. */
import assert from 'node:assert/strict'
import { HOUR_MS } from '../../model/setup.ts'
import type { Advice } from '../advice.ts'
import type { Case, Drill } from '../drill.ts'
import {
  archiveBacklog,
  expireLog,
  packsIn,
  restoreFromBucket,
  troubleBucket,
  WORKS,
} from '../storage.ts'

const layout = 'replicas=3 witness bucket'

/** Runs the command as it is printed, and then as its output says. */
async function confirm(drill: Drill, advice: Advice, part: string): Promise<void> {
  const words = advice.command(part)
  drill.followed.get(advice).push(words.join(' '))
  assert.match((await drill.cluster.mqadmin(words)).output, /--yes/)
  await drill.mqadmin([...words, '--yes'])
}

/** The predecessor has deleted all packs since the backup, which is restored after `days`. */
async function restoreWithoutPacks(drill: Drill, days: number): Promise<void> {
  const bucket = await archiveBacklog(drill)
  const { broker } = drill
  await restoreFromBucket(drill, bucket, () => {
    for (const key of packsIn(bucket)) bucket.objects.delete(key)
    drill.cluster.age(days * 24 * HOUR_MS)
  })
  await drill.producer.send(broker, 4)
  await (await expireLog(drill))()
  await drill.consumer.consume()
}

export const CASES: Case[] = [
  {
    kind: 'backup',
    name: 'the bucket is unavailable across a failover',
    layout,
    async run(drill) {
      const bucket = await troubleBucket(drill)
      bucket.faultOf = () => 'throttle'
      await drill.broker.failOver('kill')
      const advice = await drill.advice(/SlowDown/)
      advice.says(/clients are not affected, and the leader keeps trying/)
      await drill.producer.send(drill.broker, 2)
      bucket.faultOf = WORKS
      await drill.awaitHealth()
      await drill.mqadmin(`tier verify -b ${drill.broker.name} --deep`)
    },
  },
  ...[false, true].map(
    (skips): Case => ({
      kind: 'history',
      name: `uploads fail, and the operator ${skips ? 'accepts a gap' : 'corrects the cause'}`,
      layout,
      losesMessages: skips,
      async run(drill) {
        const bucket = await archiveBacklog(drill)
        bucket.faultOf = () => 'throttle'
        await drill.producer.send(drill.broker, 4)
        const deleted = await expireLog(drill)
        const advice = await drill.advice(/SlowDown/)
        if (skips) {
          await confirm(drill, advice, 'tier skip')
          await deleted()
          // The leader would still upload the pack in its memory, whose messages are counted.
          await drill.broker.failOver('kill')
        } else advice.says(/correct the cause/)
        bucket.faultOf = WORKS
        await deleted()
        await drill.pass(5_000)
        await drill.consumer.consume()
      },
    }),
  ),
  {
    kind: 'historyReads',
    name: 'a proxy makes intact packs look corrupt',
    layout,
    async run(drill) {
      const bucket = await archiveBacklog(drill)
      bucket.faultOf = (operation) => (operation === 'get' ? 'truncate' : 'page')
      await drill.consumer.consume()
      const words = [...(await drill.advice()).command('tier lost'), '--yes']
      for (const broken of ['put', 'get', 'list']) {
        bucket.faultOf = (operation, key) => {
          if (key.endsWith('.pack')) return 'truncate'
          return operation === broken ? 'page' : undefined
        }
        assert.match((await drill.cluster.mqadmin(words)).output, /the packs cannot be checked/)
      }
      bucket.faultOf = WORKS
      await drill.pass(5_000)
      await drill.consumer.consume()
    },
  },
  {
    kind: 'historyReads',
    name: 'a restored broker group lacks packs that have not expired',
    layout: 'replicas=1 bucket',
    losesMessages: true,
    async run(drill) {
      await restoreWithoutPacks(drill, 1)
      await confirm(drill, await drill.advice(), 'tier lost')
      await drill.consumer.consume()
    },
  },
  {
    kind: 'historyReads',
    name: 'a restored broker group lacks packs that then expire, and needs no operator',
    layout: 'replicas=1 bucket',
    losesMessages: true,
    async run(drill) {
      await restoreWithoutPacks(drill, 80)
      const advice = await drill.advice()
      advice.says(/its consumers wait and retry/)
      // The next pack is then only two weeks old.
      drill.cluster.age(11 * 24 * HOUR_MS)
      await drill.pass(10_000)
      await drill.consumer.consume()
    },
  },
]
