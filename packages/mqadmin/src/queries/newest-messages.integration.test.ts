import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { encodeHost, encodeMessage, messageParts, messageSize } from '@ringledger/protocol'
import { type BrokerHandler, FakeCluster } from '../cluster-fake.ts'

interface Page {
  readonly messages: readonly { readonly body: string }[]
  readonly scannedCount?: number
  readonly next?: { readonly endMs: number; readonly skip: number }
}

/** A broker with one topic; for each queue the times at which its messages were stored. */
function topicOf(
  queues: readonly (readonly number[])[],
  reachMs: number | undefined,
): (readonly [number, BrokerHandler])[] {
  const stats = queues.map((times, queueId) => {
    const key = JSON.stringify({ brokerName: 'b', queueId, topic: 'T' })
    return [key, { minOffset: 0, maxOffset: times.length, lastUpdateTimestamp: times.at(-1) ?? 0 }]
  })
  const message = (queueId: number, queueOffset: number): Buffer => {
    const host = encodeHost('127.0.0.1', 1)
    const init = { topic: 'T', body: `${queueId}-${queueOffset}`, bornHost: host, storeHost: host }
    const parts = messageParts({
      ...init,
      queueId,
      properties: new Map([['TAGS', `${queueOffset % 3}`]]),
    })
    parts.queueOffset = queueOffset
    parts.storeTimestampMs = queues[queueId]![queueOffset]!
    const bytes = Buffer.alloc(messageSize(parts))
    encodeMessage(bytes, 0, parts)
    return bytes
  }
  // Its query by tag reaches back to `reachMs`. Without that, it has no pages, like Apache's.
  const query: BrokerHandler = ({ ext }) => {
    if (reachMs === undefined) return { code: 22 }
    const found = queues
      .flatMap((times, queueId) => times.map((ms, offset) => ({ ms, queueId, offset })))
      .filter(
        ({ ms, offset }) =>
          ms >= reachMs && ms <= Number(ext.endTimestamp) && `${offset % 3}` === ext.key,
      )
    const body = Buffer.concat(found.map(({ queueId, offset }) => message(queueId, offset)))
    const rest = { nextBelowOffset: '0', isCut: 'true', searchedToTimestamp: `${reachMs}` }
    return { code: 0, ext: rest, body }
  }
  return [
    [12, query],
    [
      202,
      () => ({
        code: 0,
        body: Buffer.from(JSON.stringify({ offsetTable: Object.fromEntries(stats) })),
      }),
    ],
    [
      29,
      ({ ext }) => {
        const times = queues[Number(ext.queueId)]!
        const found = times.findIndex((time) => time >= Number(ext.timestamp))
        return { code: 0, ext: { offset: String(found < 0 ? times.length : found) } }
      },
    ],
    [
      11,
      ({ ext }) => {
        const [queueId, first] = [Number(ext.queueId), Number(ext.queueOffset)]
        // A broker gives fewer than asked for when it reads from its disk.
        const count = Math.min(Number(ext.maxMsgNums), 8, queues[queueId]!.length - first)
        const found = Array.from({ length: count }, (_, at) => message(queueId, first + at))
        const nextBeginOffset = String(first + count)
        return { code: count > 0 ? 0 : 19, ext: { nextBeginOffset }, body: Buffer.concat(found) }
      },
    ],
  ]
}

async function readerOf(t: TestContext, queues: readonly (readonly number[])[], reachMs?: number) {
  const cluster = await FakeCluster.start()
  t.after(() => cluster.close())
  await cluster.addBroker('b', 0, ['T'], topicOf(queues, reachMs))
  const page = async (...argv: string[]): Promise<Page> =>
    (await cluster.json('queryMsgByTime', '-t', 'T', ...argv)) as Page
  const all = async (size: number, ...argv: string[]): Promise<string[]> => {
    const bodies: string[] = []
    let more: string[] = []
    for (;;) {
      const { messages, next } = await page('-m', String(size), ...argv, ...more)
      bodies.push(...messages.map(({ body }) => body))
      if (next === undefined) return bodies
      more = ['-e', String(next.endMs), '--skip', String(next.skip)]
    }
  }
  return { cluster, page, all }
}

test('messages of all queues come by time, the newest first, on pages of any size', async (t) => {
  // Many in the same millisecond, an empty queue, and one that is older than the others.
  const busy = Array.from({ length: 40 }, (_, at) => 1_000 + Math.floor(at / 7))
  const queues = [busy, [1_002, 1_002, 1_004], [], [10, 20, 30]]
  const { all } = await readerOf(t, queues)
  const expected = queues
    .flatMap((times, queueId) => times.map((ms, offset) => ({ ms, queueId, offset })))
    .sort((left, right) => {
      return right.ms - left.ms || left.queueId - right.queueId || right.offset - left.offset
    })
    .map(({ queueId, offset }) => `${queueId}-${offset}`)
  for (const size of [1, 5, 200]) assert.deepEqual(await all(size), expected, `pages of ${size}`)
})

test('a span of time has a beginning and an end', async (t) => {
  const { all, cluster } = await readerOf(t, [
    [10, 20, 30, 40],
    [25, 35],
  ])
  assert.deepEqual(await all(2, '-s', '20', '-e', '35'), ['1-1', '0-2', '1-0', '0-1'])
  assert.deepEqual(await all(2, '-s', '41'), [])
  const { out } = await cluster.run('queryMsgByTime', '-t', 'T', '-m', '1')
  assert.match(out, /\nnext page: mqadmin queryMsgByTime -t T -e 40 --skip 1\n$/)
})

test('a filter finds each match once, on pages of any size', async (t) => {
  const busy = Array.from({ length: 40 }, (_, at) => 1_000 + Math.floor(at / 7))
  const { all, cluster } = await readerOf(t, [busy, busy.slice(5)])
  const expected = (await all(200)).filter((body) => body.includes('-1'))
  assert.equal(expected.length, 22)
  for (const size of [1, 5, 200]) assert.deepEqual(await all(size, '--text', '-1'), expected)
  const { out } = await cluster.run('queryMsgByTime', '-t', 'T', '-m', '1', '--text', '0-37')
  assert.match(
    out,
    /\nscanned 3 messages, back to .*\n\nnext page: .* -e 1005 --skip 3 --text 0-37\n$/,
  )
})

test('a page with a filter ends after a bounded scan, and the next one continues', async (t) => {
  const { page } = await readerOf(t, [Array.from({ length: 10_100 }, (_, at) => 1 + (at >> 3))])
  const first = await page('--text', '0-99', '--property', 'none')
  assert.deepEqual(first, { messages: [], scannedCount: 10_000, next: { endMs: 13, skip: 4 } })
  const { messages, ...rest } = await page('--text', '0-99', '-e', '13', '--skip', '4')
  assert.deepEqual([messages.map(({ body }) => body), rest], [['0-99'], { scannedCount: 100 }])
})

test('where a broker cannot search for a tag, the scan continues without a gap', async (t) => {
  const busy = Array.from({ length: 40 }, (_, at) => 1_000 + Math.floor(at / 7))
  for (const reachMs of [undefined, 1_003]) {
    const { all } = await readerOf(t, [busy, busy.slice(5)], reachMs)
    const expected = (await all(200)).filter((body) => Number(body.slice(2)) % 3 === 1)
    for (const size of [1, 4, 200]) assert.deepEqual(await all(size, '--tag', '1'), expected)
  }
})
