/** Messages that are stranded or expire. */
import type { Case } from '../drill.ts'

export const CASES: readonly Case[] = [
  {
    kind: 'messagesStranded',
    name: 'a topic is made readable',
    async run(drill) {
      await drill.mqadmin(`updateTopic -b ${drill.other.address} -t Orders -p 2`)
      await drill.follow(await drill.advice(/on broker-b/), 'updateTopic')
    },
  },
]
