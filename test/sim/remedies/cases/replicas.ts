/** Replicas that are down. */
import type { Case } from '../drill.ts'

export const CASES: readonly Case[] = [
  {
    kind: 'memberDown',
    name: 'a witness is restarted',
    layout: 'replicas=3 witness',
    async run(drill) {
      drill.kill(drill.replica('n2'))
      await drill.producer.send(drill.broker, 4)
      const advice = await drill.advice()
      await drill.restart(drill.replica(advice.says(/restart (n\d)/)))
    },
  },
]
