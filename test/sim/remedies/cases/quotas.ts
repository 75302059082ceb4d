/** Quotas that reject sends. */
import assert from 'node:assert/strict'
import { TOPIC } from '../applications.ts'
import type { Case, Drill } from '../drill.ts'

/** Resolves with the number of rejections. */
async function sendBurst({ producer, broker }: Drill): Promise<number> {
  const sends = Array.from({ length: 20 }, () => producer.trySend(broker, { sizeBytes: 1_000 }))
  return (await Promise.all(sends)).filter(Boolean).length
}

function quotaCase(name: string, command: string): Case {
  return {
    ...{ kind: 'quota', name },
    async run(drill) {
      await drill.mqadmin(`${command} -c C`)
      assert.ok((await sendBurst(drill)) + (await sendBurst(drill)) > 0)
      const advice = await drill.advice()
      const output = await drill.follow(advice, 'quotas')
      output.says(/rejected/i)
      await drill.follow(advice, 'update', { messages: 10_000, bytes: '10MiB' })
      await drill.pass(1_000)
      assert.equal(await sendBurst(drill), 0)
    },
  }
}

export const CASES: readonly Case[] = [
  quotaCase('that of a topic is raised', `updateTopic -t ${TOPIC} -a +quota.send.messages=4`),
  quotaCase(
    'a user gets more than the default',
    'updateQuota --default -a +quota.send.bytes=4KiB,+quota.send.messages=8',
  ),
]
