import assert from 'node:assert/strict'
import { createServer, type Socket } from 'node:net'
import { type TestContext, test } from 'node:test'
import {
  decodeCommand,
  encodeCommand,
  RESPONSE_FLAG,
  type RemotingCommand,
  RequestCode,
} from '@ringledger/protocol'
import * as fc from 'fast-check'
import { ROOT } from '../../../test/support/run-command.ts'
import { readArguments } from '../../arguments.ts'
import { barChart } from '../../reports/bar-chart.ts'
import { metricTitle, wording } from '../../reports/figures-table.ts'
import { medians } from '../../reports/median.ts'
import { chartFiles } from '../../reports/page.ts'
import { Schedule } from '../schedule.ts'
import { readBacklog, writeBacklog } from './backlog.ts'
import { BacklogProgress, startOffsets } from './backlog-progress.ts'
import { END_TO_END_PLOTS, measureCatchUps } from './cases.ts'
import { Deliveries } from './deliveries.ts'
import { measureFlow } from './flow.ts'

test('a stall counts for every message that was due during it', () => {
  const deliveries = new Deliveries(new Schedule(1000, 1, 0), 1)
  for (let number = 0; number < 1000; number++) {
    deliveries.onArrived(0, number, number < 500 ? number + 3 : 1000)
  }
  const [before, during] = [deliveries.latency(0, 500), deliveries.latency(500, 1000)]
  assert.deepEqual([before.count, before.maxMs], [500, 2])
  assert.deepEqual([during.count, during.maxMs, Math.round(during.p50Ms)], [500, 499, 249])
})

test('missing deliveries are counted in any order of acknowledgements and arrivals', async () => {
  const arrivals = fc.array(fc.tuple(fc.nat({ max: 2 }), fc.nat({ max: 4 })))
  await fc.assert(
    fc.property(arrivals, fc.nat({ max: 10 }), (all, split) => {
      const deliveries = new Deliveries(new Schedule(5, 1, 0), 3)
      for (const [group, number] of all.slice(0, split)) deliveries.onArrived(group, number, 1)
      for (const number of [0, 1, 2, 3]) deliveries.onAcknowledged(number)
      for (const [group, number] of all.slice(split)) deliveries.onArrived(group, number, 1)
      const expected = new Set(all.filter(([, number]) => number < 4).map(String))
      assert.equal(deliveries.missing, 12 - expected.size)
      assert.equal(deliveries.duplicates, all.length - new Set(all.map(String)).size)
      assert.throws(() => deliveries.onArrived(0, 5, 1), /never sent/)
    }),
  )
})

test('backlog progress finds gaps and duplicates in any order of offsets', async () => {
  await fc.assert(
    fc.property(fc.array(fc.integer({ min: 2, max: 7 })), (offsets) => {
      const progress = new BacklogProgress([2], [8])
      const seen = new Set(offsets)
      assert.equal(offsets.filter((offset) => progress.add(0, offset)).length, seen.size)
      const highest = Math.max(1, ...offsets) + 1
      assert.deepEqual(progress.highest(), [highest])
      assert.equal(progress.hasAllBelow([highest]), seen.size === highest - 2)
      assert.throws(() => progress.add(0, 8), /not part of the backlog/)
    }),
  )
  assert.deepEqual(startOffsets([100, 7], 3, 4), [75, 5])
})

interface Faults {
  /** Offset of queue 0 that pulls omit. */
  readonly loses?: number
  readonly rejects?: (send: number) => boolean
}

/** A broker that keeps its queues in memory and holds pulls until there is a message. */
async function fakeBroker(context: TestContext, { loses, rejects }: Faults = {}) {
  const queues = new Map<string, Buffer[]>()
  const queueOf = (name: string) => queues.get(name) ?? queues.set(name, []).get(name)!
  let polls: (() => boolean)[] = []
  let sends = 0
  const handle = (socket: Socket, { code, opaque, ext, body }: RemotingCommand): void => {
    const respond = (more = {}) =>
      socket.write(encodeCommand({ code: 0, opaque, flag: RESPONSE_FLAG, ...more }))
    const queue = queueOf(`${ext.topic ?? ext.b} ${ext.queueId ?? ext.e}`)
    if (code === RequestCode.PULL_MESSAGE) {
      polls.push(() => {
        const from = Number(ext.queueOffset)
        const found = queue.slice(from, from + 32)
        const kept = found.filter((_, at) => ext.queueId !== '0' || from + at !== loses)
        const nextBeginOffset = String(from + found.length)
        if (found.length > 0) respond({ ext: { nextBeginOffset }, body: Buffer.concat(kept) })
        return found.length > 0
      })
    } else if (code !== RequestCode.SEND_MESSAGE_V2) respond({ ext: { offset: `${queue.length}` } })
    else if (rejects?.(sends++)) respond({ code: 2, remark: 'busy' })
    else {
      const message = Buffer.concat([Buffer.alloc(88), body])
      message.writeInt32BE(message.length, 0)
      message.writeInt32BE(Number(ext.e), 12)
      message.writeInt32BE(queue.length, 24)
      queue.push(message)
      respond()
    }
    polls = polls.filter((poll) => !poll())
  }
  const server = createServer((socket) => {
    let unread = Buffer.alloc(0)
    socket.on('error', () => {})
    socket.on('data', (chunk) => {
      unread = Buffer.concat([unread, chunk])
      while (unread.length >= 4 && unread.length >= 4 + unread.readInt32BE(0)) {
        const end = 4 + unread.readInt32BE(0)
        handle(socket, decodeCommand(unread.subarray(0, end)))
        unread = unread.subarray(end)
      }
    })
  })
  await new Promise((resolve) => server.listen(0, '127.0.0.1', resolve))
  context.after(() => server.close())
  return { address: `127.0.0.1:${server.address().port}`, brokerName: 'fake' }
}

const LOAD = { messagesPerSecond: 2000, consumerGroups: 3, warmupSeconds: 0, seconds: 0.05 }

test('a flow reports rejected sends and does not wait for their delivery', async (context) => {
  const broker = await fakeBroker(context, { rejects: (send) => send % 10 === 0 })
  const { p50Ms, maxMs, failed, duplicates } = await measureFlow(broker, LOAD)
  assert.deepEqual([failed, duplicates], [10, 0])
  assert.ok(p50Ms <= maxMs)
})

test('a flow fails when a message is lost or all are rejected', async (context) => {
  const losing = await fakeBroker(context, { loses: 1 })
  await assert.rejects(measureFlow(losing, { ...LOAD, drainMs: 200 }), /messages are missing/)
  const full = await fakeBroker(context, { rejects: () => true })
  await assert.rejects(measureFlow(full, LOAD), /rejected all messages: code 2 busy/)
})

function readerOf(broker, starts: number[]) {
  return { ...broker, kind: 'pull', topic: 'Old', group: 'reader', starts, consumers: 1 }
}

test('a sparse backlog has its share of the log, and each reader gets its part', async (context) => {
  const broker = await fakeBroker(context, { rejects: (send) => send === 1 })
  const ends = await writeBacklog(broker.address, 'Old', 1279, 40)
  assert.deepEqual(ends, Array(8).fill(4))
  const readers = [0, 1].map((at) => readerOf(broker, startOffsets(ends, at, 2)))
  const { messages, readShare, duplicates } = await readBacklog({ readers, ends, limitMs: 1e6 })
  assert.deepEqual([messages, readShare, duplicates], [32 + 16, 1, 0])
})

test('a backlog read fails when a message is lost, also the last one', async (context) => {
  for (const loses of [1, 3]) {
    const broker = await fakeBroker(context, { loses })
    const ends = await writeBacklog(broker.address, 'Old', 32, 1)
    const readers = [readerOf(broker, startOffsets(ends, 0, 1))]
    const read = () => readBacklog({ readers, ends, limitMs: 100, drainMs: 50 })
    // On a busy machine a read can stop before it reaches the lost message.
    await assert.rejects(async () => {
      while ((await read()).messages < 31);
    }, /missing backlog messages/)
  }
})

test('each catch-up case gets a new start, and ratios above 1 favour RingLedger', async () => {
  const [steps, points, ratios] = [[], [], new Map()]
  const peer = (name: string, results) => ({
    name,
    warmShare: 0,
    start: async () => ({
      catchUp: async ({ oneIn }) => steps.push(`${name} ${oneIn}`) && results,
      stop: async () => void steps.push('stop'),
    }),
  })
  const ours = peer('ours', { aloneP99Ms: 5, besideP99Ms: 10, backlogPerSecond: 300 })
  const theirs = peer('theirs', { aloneP99Ms: 9, besideP99Ms: 40, backlogPerSecond: 100 })
  await measureCatchUps([ours, theirs], {
    ...readArguments(['--rounds', '1', '--warm', '0']).effort,
    show: () => {},
    point: (point) => points.push(point),
    ratio: (name, value) => ratios.set(name, value),
  })
  assert.equal(steps.join(), 'ours 40,stop,theirs 40,stop,ours 1,stop,theirs 1,stop')
  assert.equal(ratios.get('dense backlog: backlogPerSecond, ours / theirs'), 3)
  assert.equal(ratios.get('dense backlog: besideP99Ms, theirs / ours'), 4)
  assert.equal(ratios.get('sparse backlog: live p99, alone / beside the readers'), 0.5)
  const labels = points.filter(({ group }) => group === 'sparse backlog').map(({ label }) => label)
  assert.deepEqual(labels, ['ours', 'theirs'])
})

test('medians of rounds do not hide failed sends', () => {
  const rounds = [1, 9, 2].map((p50Ms) => ({ p50Ms, failed: p50Ms === 9 ? 7 : 0 }))
  assert.deepEqual(medians(rounds), { p50Ms: 2, failed: 7 })
})

test('catch-up options are validated, and rejected by benchmarks that would ignore them', () => {
  const read = (line: string) => readArguments(`scenario catch-up ${line}`.split(' ')).effort
  const effort = read(
    '--quick --consumer grpc --set a=b=c --set d=1 --backlog dense --readers 1000',
  )
  const { consumer, settings, backlogs, readers } = effort
  assert.deepEqual(
    [consumer, settings, backlogs, readers],
    ['grpc', { a: 'b=c', d: '1' }, ['dense'], 1000],
  )
  assert.ok(ROOT.startsWith(readArguments(['peers/checkout', '--checkout', ROOT]).effort.checkout))
  assert.throws(() => read('--readers 1001'), /at most 1000/)
  assert.throws(() => read('--consumer push'), /one of pull, pop, grpc/)
  assert.throws(() => read('--set cache'), /key=value/)
  assert.throws(() => read('--checkout nowhere'), /not an installed checkout/)
  assert.throws(() => read('rates --readers 2'), /--readers is not an option of scenario\/rates/)
})

test('bars of one unit share a scale within their section', () => {
  const points = [
    { group: 'a', at: 0, label: 'x < y', figures: { p50Ms: 1, p99Ms: 4, readPerSecond: 9000 } },
    { group: 'a', at: 1, label: 'z', figures: { p50Ms: 2, p99Ms: Number.NaN, failed: 1 } },
    { group: 'other', at: 0, label: 'hidden', figures: { p50Ms: 100 } },
  ]
  const figures = ['p50Ms', 'p99Ms', 'readPerSecond']
  const svg = barChart({ title: '', x: '', figures, bars: ['a', 'absent'] }, points)
  const widths = [...svg.matchAll(/width="(\d+)" height="17"/g)].map(([, width]) => Number(width))
  assert.deepEqual(widths, [37, 147, 147, 73, 1, 1])
  assert.ok(svg.includes('x &lt; y'))
  assert.match(svg, />z \*<.*Overloaded/s)
  assert.doesNotMatch(svg, /NaN|hidden|absent/)
  const outcomes = [{ name: 'peers/end-to-end', plots: END_TO_END_PLOTS, points }]
  assert.deepEqual(
    [...chartFiles({ outcomes }).keys()],
    ['peers-end-to-end-latency-by-throughput.svg', 'peers-end-to-end-fan-out.svg'],
  )
})

test('keys of released results are printed in current terms', () => {
  assert.equal(metricTitle('nodesProcessorUs'), 'replicas CPU µs')
  assert.equal(wording('rate, three nodes / one'), 'throughput, three replicas / one')
})
