import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { PeerHub } from '@ringledger/network'
import { BROKER_NAME, STEADY_LEADER, useCluster } from '../harness/cluster.ts'
import { endAndAudit } from '../load/audit.ts'
import { Load } from '../load/load.ts'
import { NO_FRAMES } from './frames.ts'
import { dial, exchange } from './raw.ts'

const SEGMENT_BYTES = 64 * 1024 * 1024
/** Follows from the default maxMessageSize. */
const MAX_ENTRY_BYTES = (4 * 1024 + 128) * 1024
const SOME = 100
const TIMES = 4
const cluster = useCluster({ nodes: 3, settings: STEADY_LEADER })

/** Starts a node that connects to `target`, and resolves with what its log says about it. */
async function rejectionOf(context: TestContext, group: string, target: string): Promise<string> {
  const [host = '', port = ''] = cluster().peerAddressOf(target).split(':')
  let said: (line: string) => void
  const line = new Promise<string>((resolve) => {
    said = resolve
  })
  const stranger = new PeerHub(
    {
      selfId: 'n9',
      group,
      segmentBytes: SEGMENT_BYTES,
      maxEntryBytes: MAX_ENTRY_BYTES,
      host: '127.0.0.1',
      port: 0,
      peers: [{ id: target, host, port: Number(port) }],
      log: (_level, text) => said(text),
    },
    { onMessage() {}, onConnected: () => said('connected'), onDisconnected() {} },
  )
  await stranger.listen()
  context.after(() => stranger.close())
  return await line
}

function strangerLines(id: string): number {
  return cluster().logOf(id).split('\n').filter(isAboutStranger).length
}

function isAboutStranger(line: string): boolean {
  return line.includes('peer connection with 127.0.0.1:')
}

test('garbage closes the connection and gives one line in the log for each kind', async () => {
  const leader = await cluster().leader()
  const address = cluster().peerAddressOf(leader)
  for (let time = 0; time < TIMES; time++) {
    for (const { name, bytes } of NO_FRAMES) {
      const { response } = await exchange(address, bytes)
      assert.equal(response, undefined, name)
    }
  }
  const lines = strangerLines(leader)
  assert.ok(lines > 0 && lines <= NO_FRAMES.length, `${lines} lines`)
})

test('a node of another group, or one that the group does not know, is rejected', async (context) => {
  const leader = await cluster().leader()
  assert.match(await rejectionOf(context, 'Other', leader), /group Other|belongs to Raft group/)
  assert.match(await rejectionOf(context, BROKER_NAME, leader), /n9 is not among/)
})

test('a node finds its group while strangers keep connections to its ports', async (context) => {
  const load = new Load({ nameServer: cluster().nameServer, topic: 'Strangers', patient: true })
  await load.more(SOME)
  const leader = await cluster().leader()
  const follower = cluster().ids.find((id) => id !== leader) ?? assert.fail('no follower')
  const ports = cluster().ids.map((id) => cluster().peerAddressOf(id))
  await cluster().kill(follower, 'SIGKILL')
  const others = ports.filter((address) => address !== cluster().peerAddressOf(follower))
  const dialled = others.flatMap((address) => Array.from({ length: 40 }, () => dial(address)))
  const sockets = await Promise.all(dialled)
  await cluster().restart(follower)
  await load.more(SOME)
  for (const socket of sockets) socket.destroy()
  const record = await endAndAudit(load, context)
  assert.deepEqual([...record.failures], [])
})
