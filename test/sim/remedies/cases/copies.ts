/** Corrupt entries, the last copy beside a witness, and the settings after a membership change. */
import assert from 'node:assert/strict'
import type { Case } from '../drill.ts'
import { corruptTail, onlyCopyCase, withCopyOutOfReach } from '../only-copy.ts'
import { loseDisk, sendFiller, troubleBucket, WORKS } from '../storage.ts'

const WITNESSED = 'replicas=3 witness'
const ONE_BIT = { replicas: WITNESSED, bucket: 'none', part: 'body', restarts: false } as const
const SCRUBS = { scrubBytesPerSecond: 1024 ** 2 }

export const CASES: Case[] = [
  onlyCopyCase('a message without a copy is given up', { ...ONE_BIT, victim: /^Orders/ }),
  onlyCopyCase('a topic outlives its record', { ...ONE_BIT, victim: /"topicName":"Kept"/ }),
  onlyCopyCase('a deleted topic stays deleted', { ...ONE_BIT, victim: /"deleteTopic"/ }),
  {
    kind: 'damage',
    name: 'the only replica cannot lead',
    layout: 'replicas=1',
    losesMessages: true,
    run: corruptTail,
  },
  {
    kind: 'damage',
    name: 'the replica with the intact copy is down',
    layout: WITNESSED,
    settings: SCRUBS,
    async run(drill) {
      const advice = await withCopyOutOfReach(drill)
      drill.replica(advice.says(/Start (n\d), which/)).start()
    },
  },
  ...[false, true].map(
    (isForced): Case => ({
      kind: 'damage',
      name: `the bucket with the intact copy is unavailable, and the operator ${isForced ? 'forces' : 'waits'}`,
      layout: 'replicas=1 bucket',
      settings: SCRUBS,
      losesMessages: isForced,
      async run(drill) {
        const bucket = await troubleBucket(drill)
        const advice = await withCopyOutOfReach(drill, () => (bucket.faultOf = () => 'page'))
        advice.says(/Restore access to the bucket/)
        if (isForced) {
          const output = await drill.mqadmin([...advice.command('giveUpEntry'), '--yes', '--force'])
          // A power loss can have taken its unit, and then only the command and a metric report it.
          if (output.includes('which no consumer group can count')) drill.consumer.reportedLosses++
        }
        bucket.faultOf = WORKS
        await drill.pass(15_000)
        await drill.consumer.consume()
      },
    }),
  ),
  {
    kind: 'oneCopy',
    name: 'a data replica has lost its disk',
    layout: WITNESSED,
    async run(drill) {
      const { leader, followers } = drill
      await sendFiller(drill)
      loseDisk(drill, followers[0])
      const advice = await drill.advice()
      assert.equal(
        advice.says(/keep the disk of (n\d)\. Restart .* also with an empty store/),
        leader.name,
      )
      followers[0].start()
      await drill.awaitHealth()
      await drill.broker.failOver('kill')
    },
  },
  {
    kind: 'peersOutdated',
    name: 'the preferred leader was removed',
    async run(drill) {
      const [removed, ...others] = drill.broker.nodes
      for (const node of others) await drill.restart(node, { preferredLeaderId: removed.name })
      await drill.broker.settle()
      await drill.mqadmin(`removeMember --brokerName ${drill.broker.name} -i ${removed.name}`)
      drill.kill(removed)
      const { settings } = await drill.advice()
      for (const node of others) await drill.restart(node, settings)
    },
  },
  {
    kind: 'peersOutdated',
    name: 'a data replica beside a witness was removed by force',
    layout: WITNESSED,
    async run(drill) {
      const {
        broker,
        leader,
        followers: [lost],
      } = drill
      const member = `--brokerName ${broker.name} -i ${lost.name}`
      const followAdvice = async (replicas) => {
        const advice = await drill.advice()
        advice.says(/and on each witness/)
        for (const replica of replicas) await drill.restart(replica, advice.settings)
      }
      loseDisk(drill, lost)
      await drill.mqadmin(`removeMember ${member} --force`)
      await followAdvice([leader, broker.witness])
      const advice = await drill.advice(/one copy/, 'oneCopy')
      await drill.producer.send(broker, 2)
      advice.says(/or add one/)
      await drill.restart(lost, { joinsGroup: true })
      await drill.mqadmin(`addMember ${member} -m ${lost.host.address}:40911`)
      await followAdvice([leader, broker.witness])
    },
  },
]
