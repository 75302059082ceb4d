import assert from 'node:assert/strict'
import { once } from 'node:events'
import { connect } from 'node:http2'
import { test } from 'node:test'
import { probePort } from '@ringledger/network'
import { ResponseCode } from '@ringledger/protocol'
import { TestNodes } from './node-fake.ts'

const freePort = () => probePort({ host: '127.0.0.1', port: 0 })

for (const threads of ['folded', 'separate']) {
  test(`the leader asks the clients of a stopping follower to reconnect (${threads})`, async (t) => {
    const group = new TestNodes()
    t.after(() => group.close())
    const settings = { threads, groupAddress: '127.0.0.1:1', groupListenPort: await freePort() }
    await group.start(3, settings, async () => {
      settings.groupListenPort = await freePort()
    })
    const leader = await group.leader()
    let follower = group.nodes.find((node) => node !== leader)
    for (;;) {
      const client = await group.client(follower, follower.settings.groupListenPort)
      await client.store('started', 0, 'before')
      const grpc = connect(`http://127.0.0.1:${follower.settings.groupListenPort}`)
      await once(grpc, 'remoteSettings')
      const goAway = new Promise((resolve) => {
        grpc.on('goaway', (...details) => resolve(details.slice(0, 2)))
        grpc.on('error', () => {}).on('close', resolve)
      })
      const stopped = group.stop(follower)
      const send = () =>
        client.send('started', 0, 'during').then(
          ({ code }) => code,
          () => undefined,
        )
      let code = await send()
      while (code === ResponseCode.SUCCESS) code = await send()
      await client.remoting.close()
      await stopped
      if (code !== undefined) {
        assert.equal(code, ResponseCode.GO_AWAY)
        assert.deepEqual(await goAway, [0, 2 ** 31 - 1], 'calls in flight are still served')
        return
      }
      // On a stalled host the client seemed silent, and was reset.
      follower = await group.restart(follower)
      await follower.broker.whenServing
    }
  })
}
