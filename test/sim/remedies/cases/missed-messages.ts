/** Messages that are stranded, expire or are skipped. */
import assert from 'node:assert/strict'
import { HOUR_MS } from '../../model/setup.ts'
import { GROUP, TOPIC } from '../applications.ts'
import type { Case, Drill } from '../drill.ts'

const OF_TOPIC = `updateTopic -c C -t ${TOPIC}`

function strandedCase(name: string, command: string): Case {
  return {
    ...{ kind: 'messagesStranded', name },
    async run(drill) {
      await drill.mqadmin(command)
      await drill.followAll(command.split(' ')[0])
    },
  }
}

/** After the remedy, more time passes than the former period has left. */
function expiryCase(name: string, hours: number, attributes: string, layout = 'replicas=3'): Case {
  return {
    ...{ kind: 'messagesExpireSoon', name, layout },
    async run(drill) {
      await drill.consumer.consume()
      if (attributes !== '') await drill.mqadmin(`${OF_TOPIC} -a ${attributes}`)
      for (const broker of drill.cluster.brokers) await drill.producer.send(broker, 2)
      drill.cluster.age(0.8 * hours * HOUR_MS)
      await drill.followAll('update', { hours: 2 * hours })
      drill.cluster.age(0.4 * hours * HOUR_MS)
      await drill.pass(3_000)
      await drill.consumer.consume()
    },
  }
}

async function expireBacklog(drill: Drill): Promise<void> {
  await drill.mqadmin(`${OF_TOPIC} -a +retention.time=1h`)
  drill.cluster.age(2 * HOUR_MS)
}

export const CASES: readonly Case[] = [
  strandedCase('a topic is made readable', `${OF_TOPIC} -p 2`),
  strandedCase('read queues are added again', `${OF_TOPIC} -r 1`),
  strandedCase('consumption is enabled', `updateSubGroup -c C -g ${GROUP} -s false`),
  {
    kind: 'messagesStranded',
    name: 'the broker group is made readable',
    async run(drill) {
      await drill.restartAll({ brokerPermission: 2 })
      const advice = await drill.advice()
      advice.says(/its replicas one at a time/)
      await drill.restartAll(advice.settings)
    },
  },
  expiryCase("the log's retention period is raised", 72, ''),
  expiryCase("the topic's retention period is raised", 10, '+retention.time=10h'),
  {
    ...expiryCase("a topic's period that equals the log's is removed", 72, '+retention.time=72h'),
    settings: { cleanFileForciblyEnable: false },
  },
  expiryCase("the history's period is raised", 100, '+tiered.retention.time=100h', 'bucket'),
  {
    kind: 'messagesExpired',
    name: 'connected consumers are restarted, and the hint lists what they have missed',
    losesMessages: true,
    async run(drill) {
      await expireBacklog(drill)
      const advice = await drill.advice()
      assert.deepEqual(advice.commands, [], 'a consumer group that is in use is not to be deleted')
      advice.says(/restart those that hang/)
      await drill.consumer.stop()
      await drill.consumer.consume()
      const hint = await drill.advice(/never consumed/, 'hint')
      const output = await drill.follow(hint, 'consumerProgress')
      output.says(/Expired/)
      await drill.awaitHealth()
      assert.match(await drill.mqadmin('doctor'), /^Messages were lost/m)
      const { exitCode, output: listed } = await drill.cluster.mqadmin(['doctor', '--losses'])
      assert.equal(exitCode, 1)
      assert.match(listed, new RegExp(`^- .* expired before ${GROUP} consumed them`, 'm'))
    },
  },
  {
    kind: 'messagesExpired',
    name: 'the consumer group is deleted',
    async run(drill) {
      await drill.consumer.stop()
      await expireBacklog(drill)
      await drill.follow(await drill.advice(), 'deleteSubGroup')
      drill.consumers.clear()
    },
  },
]
