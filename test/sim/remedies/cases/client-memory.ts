/** Clients that leave their responses unread. */
import assert from 'node:assert/strict'
import { encodeCommand, signed } from '@ringledger/protocol'
import { pullRequest } from '../../../harness/pull-request.ts'
import { APPLICATION } from '../../broker/settings.ts'
import { connect, type Socket } from '../../broker/sockets.ts'
import { GROUP, TOPIC } from '../applications.ts'
import type { Case, Drill } from '../drill.ts'

function stallConsumer({ leader }: Drill): Socket {
  const socket = connect({ host: leader.host.address, port: 10_911 }).stopReading()
  const place = { group: GROUP, topic: TOPIC, queueId: 0, queueOffset: 0, maxMessages: 32 }
  const frame = encodeCommand({ ...signed(pullRequest(place), APPLICATION), opaque: 1 })
  socket.write(Buffer.concat(Array.from({ length: 16 }, () => frame)))
  return socket.on('error', () => {})
}

export const CASES: readonly Case[] = [
  {
    kind: 'slowClients',
    name: 'a consumer that hangs is restarted',
    async run(drill) {
      const socket = stallConsumer(drill)
      const advice = await drill.advice(/unread/)
      assert.ok(advice.problem.includes(`${socket.thread.host.address}:`))
      advice.says(/restart any that hangs/)
      socket.destroy()
    },
  },
  {
    kind: 'limit',
    name: 'the memory for clients is raised',
    settings: { clientMemorySizeBytes: 128 * 1024 },
    async run(drill) {
      for (let count = 0; count < 8; count++) stallConsumer(drill)
      const advice = await drill.advice(/bytes held for clients/)
      advice.says(/raise clientMemorySizeBytes and restart the replica/)
      await drill.restart(drill.leader, { clientMemorySizeBytes: String(2 ** 28) })
    },
  },
]
