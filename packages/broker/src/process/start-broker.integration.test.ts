import assert from 'node:assert/strict'
import { mkdtempSync, readFileSync, rmSync, utimesSync, writeFileSync } from 'node:fs'
import { mkdir } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { RemotingClient } from '@ringledger/network'
import { hostText, RequestCode, ResponseCode } from '@ringledger/protocol'
import { REQUEST_TIMEOUT_MS, TestNodes } from './node-fake.ts'

for (const threads of ['folded', 'separate'] as const) {
  test(`with threads=${threads} a broker that moves gives its new address to messages and ids`, async (t) => {
    const group = new TestNodes()
    t.after(() => group.close())
    await group.start(1, { threads, networkThreads: 1 })
    const node = await group.leader()
    const client = await group.client(node)
    const hostOf = async (at: number): Promise<[string, string]> => {
      const { ext } = await client.send('moves', 0, 'x')
      const { storeHost } = await client.message('moves', 0, at)
      return [ext.msgId!.slice(0, 8), hostText(storeHost)]
    }
    // The first send makes the topic in the broker thread, the others take the fast path.
    assert.deepEqual(await hostOf(0), ['7F000001', `127.0.0.1:${node.settings.listenPort}`])
    assert.deepEqual(await hostOf(1), ['7F000001', `127.0.0.1:${node.settings.listenPort}`])
    node.broker.moveTo('127.0.0.2')
    assert.deepEqual(await hostOf(2), ['7F000002', `127.0.0.2:${node.settings.listenPort}`])
  })
}

for (const threads of ['folded', 'separate'] as const) {
  test(`with threads=${threads} clients are served two ports below listenPort, if that one is free`, async (t) => {
    const group = new TestNodes()
    t.after(() => group.close())
    await group.start(1, { threads, networkThreads: 2 })
    const { settings } = await group.leader()
    const vipPort = settings.listenPort - 2
    const [first, second] = await Promise.all(
      [settings.listenPort, vipPort].map((port) => group.client(group.nodes[0]!, port)),
    )
    await first!.store('orders', 0, 'a')
    await second!.store('orders', 0, 'b')
    assert.deepEqual(await first!.readQueue('orders', 0, 2), ['a', 'b'])

    const other = new TestNodes()
    t.after(() => other.close())
    // Its second port is the other broker's first one.
    const listenPort = settings.listenPort + 2
    await other.start(1, { threads, networkThreads: 2, listenPort })
    const rejected = new RegExp(
      `warn cannot listen on the VIP channel port ${settings.listenPort}: .* in use`,
    )
    assert.equal(other.lines.filter((line) => rejected.test(line)).length, 1)
    await (await other.client(await other.leader())).store('orders', 0, 'c')
  })
}

/** The greatest maxMessageSize that a broker.conf may have. */
const LARGEST_BYTES = (16 * 1024 - 256) * 1024

for (const threads of ['folded', 'separate'] as const) {
  test(`with threads=${threads} the longest message is stored by a group, and read`, async (t) => {
    const group = new TestNodes()
    t.after(() => group.close())
    await group.start(3, { threads, networkThreads: 1, maxMessageSize: LARGEST_BYTES })
    const client = await group.client(await group.leader())
    const body = Buffer.alloc(LARGEST_BYTES, 'long')
    for (let at = 0; at < 4; at++) {
      // The first goes by the broker thread, which makes the topic.
      const { queueOffset } = await client.store('long', 0, body)
      const message = await client.message('long', 0, queueOffset)
      assert.ok(message.body.equals(body))
    }
    const rejected = await client.send('long', 0, Buffer.alloc(LARGEST_BYTES + 1))
    assert.equal(rejected.code, ResponseCode.MESSAGE_ILLEGAL)
  })
}

for (const plain of [false, true]) {
  test(`a broker ${plain ? 'with a plain log ' : ''}starts in a container whose last run was killed just now`, {
    skip: process.platform !== 'linux',
  }, async (t) => {
    const root = mkdtempSync(join(tmpdir(), 'broker-restarted-'))
    const group = new TestNodes()
    t.after(async () => {
      await group.close()
      rmSync(root, { recursive: true, force: true })
    })
    const directory = plain ? root : join(root, 'dledger-n0')
    await mkdir(directory, { recursive: true })
    const bootId = readFileSync('/proc/sys/kernel/random/boot_id', 'utf8').trim()
    const lastRun = { processId: 1, startTime: '1', bootId, namespace: 'pid:[1]' }
    const lockPath = join(directory, 'ringledger-lock')
    writeFileSync(lockPath, `${JSON.stringify(lastRun)}\n`)
    const refreshed = new Date(Date.now() - 18_000)
    utimesSync(lockPath, refreshed, refreshed)
    await group.start(1, {
      storePathRootDir: root,
      storePathDLedgerCommitLog: join(root, 'dledger-n0', 'data'),
      storePathCommitLog: join(root, 'commitlog'),
      enableDLegerCommitLog: !plain,
    })
    await (await group.client(await group.leader())).store('orders', 0, 'a')
  })
}

/** Connects as soon as the port is open; gives up when the test is over. */
async function connected(address: string, { signal }: TestContext): Promise<RemotingClient> {
  for (;;) {
    signal.throwIfAborted()
    const client = new RemotingClient({})
    try {
      await client.connect(address)
      return client
    } catch {
      await client.close()
    }
  }
}

for (const networkThreads of [1, 2]) {
  test(`a new group starts one member after another, with ${networkThreads} network threads`, async (t) => {
    const group = new TestNodes()
    t.after(() => group.close())
    const remarks: (string | undefined)[] = []
    await group.start(3, { threads: 'separate', networkThreads }, async ({ listenPort }) => {
      const client = await connected(`127.0.0.1:${listenPort}`, t)
      const request = { code: RequestCode.GET_BROKER_RUNTIME_INFO }
      const response = await client.request(request, REQUEST_TIMEOUT_MS)
      assert.equal(response.code, ResponseCode.SERVICE_NOT_AVAILABLE)
      remarks.push(response.remark)
      await client.close()
    })
    assert.match(remarks[0] ?? '', /waits for n1, n2$/)
    assert.match(remarks[1] ?? '', /waits for .*n2$/)
    await (await group.client(await group.leader())).store('orders', 0, 'a')
  })
}
