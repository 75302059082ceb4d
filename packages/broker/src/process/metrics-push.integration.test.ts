import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type TestContext, test } from 'node:test'
import { Server, ServerCredentials } from '@grpc/grpc-js'
import type { PushSettings } from '../../../settings/src/metrics-keys.ts'
import { MetricSamples } from '../metrics/samples.ts'
import { MetricsPush } from './metrics-push.ts'

const EXPORT = '/opentelemetry.proto.collector.metrics.v1.MetricsService/Export'
const INTERVAL_MS = 50

interface Export {
  readonly headers: Readonly<Record<string, unknown>>
  readonly bytes: Buffer
}

/** A collector that keeps what it gets. */
async function collector(t: TestContext): Promise<{ port: number; next(): Promise<Export> }> {
  const events = new EventTarget()
  const exports: Export[] = []
  const server = new Server()
  const buffers = (value: Buffer): Buffer => value
  const method = {
    path: EXPORT,
    requestStream: false,
    responseStream: false,
    requestSerialize: buffers,
    requestDeserialize: buffers,
    responseSerialize: buffers,
    responseDeserialize: buffers,
  }
  server.addService(
    { export: method },
    {
      export: (
        call: { metadata: { getMap(): object }; request: Buffer },
        response: (error: null, bytes: Buffer) => void,
      ) => {
        exports.push({ headers: { ...call.metadata.getMap() }, bytes: call.request })
        response(null, Buffer.alloc(0))
        events.dispatchEvent(new Event('export'))
      },
    },
  )
  t.after(() => server.forceShutdown())
  const port = await new Promise<number>((resolve, reject) => {
    const address = '127.0.0.1:0'
    server.bindAsync(address, ServerCredentials.createInsecure(), (error, bound) =>
      error ? reject(error) : resolve(bound),
    )
  })
  const next = async (): Promise<Export> => {
    while (exports.length === 0) await once(events, 'export')
    return exports.shift() as Export
  }
  return { port, next }
}

type Fields = Map<number, (Buffer | bigint)[]>

/** The fields of a message in Protocol Buffers, by number. */
function fieldsOf(bytes: Buffer): Fields {
  const fields: Fields = new Map()
  let at = 0
  const varint = (): bigint => {
    let value = 0n
    for (let shift = 0n; ; shift += 7n) {
      const byte = bytes[at++] as number
      value |= BigInt(byte & 0x7f) << shift
      if (byte < 0x80) return value
    }
  }
  while (at < bytes.length) {
    const tag = Number(varint())
    let value: Buffer | bigint
    if ((tag & 7) === 2) {
      const sizeBytes = Number(varint())
      value = bytes.subarray(at, (at += sizeBytes))
    } else if ((tag & 7) === 1) value = bytes.subarray(at, (at += 8))
    else value = varint()
    fields.set(tag >> 3, [...(fields.get(tag >> 3) ?? []), value])
  }
  return fields
}

const bytesAt = (fields: Fields, field: number): Buffer => (fields.get(field) ?? [])[0] as Buffer

const inside = (fields: Fields, ...path: number[]): Fields =>
  path.reduce((message, field) => fieldsOf(bytesAt(message, field)), fields)

/** Every metric of an export by its name. */
function metricsOf({ bytes }: Export): Map<string, Fields> {
  const scope = inside(fieldsOf(bytes), 1, 2)
  const metrics = (scope.get(2) ?? []).map((metric) => fieldsOf(metric as Buffer))
  return new Map(metrics.map((metric) => [String(metric.get(1)?.[0]), metric]))
}

function attributesOf(point: Fields, field: number): Record<string, unknown> {
  const pairs = (point.get(field) ?? []).map((pair) => {
    const [key, value] = [fieldsOf(pair as Buffer), inside(fieldsOf(pair as Buffer), 2)]
    return [String(key.get(1)?.[0]), value.has(2) ? value.get(2)?.[0] === 1n : String(value.get(1))]
  })
  return Object.fromEntries(pairs)
}

test('a collector gets the metrics, as deltas if configured', async (t) => {
  const { port, next } = await collector(t)
  const push: PushSettings = {
    to: 'collector',
    intervalMs: INTERVAL_MS,
    inDelta: true,
    maxPoints: 100,
    collector: { target: `http://127.0.0.1:${port}`, headers: { 'x-key': 'k' }, timeoutMs: 9_000 },
  }
  let sent = 0
  const snapshot = () => {
    sent += 5
    const samples = new MetricSamples(100)
    samples.add('rocketmq_messages_in_total', sent, 'orders', 'normal', 'false')
    samples.addHistogram(
      'rocketmq_finish_message_latency_milliseconds',
      [sent, 0, 0, 0, 0, 0, 0],
      9,
      'orders',
    )
    return Promise.resolve({ samples: samples.take(), common: { cluster: 'C' } })
  }
  const lines: string[] = []
  const pusher = new MetricsPush({ push, snapshot, log: (_level, line) => lines.push(line) })
  t.after(() => pusher.close())
  for (let round = 0; round < 3; round++) {
    const got = await next()
    assert.equal(got.headers['x-key'], 'k')
    const metrics = metricsOf(got)
    const point = inside(metrics.get('rocketmq_messages_in_total') as Fields, 7, 1)
    assert.equal(bytesAt(point, 6).readBigInt64LE(), 5n, 'what has come since the last')
    const own = { topic: 'orders', message_type: 'normal', is_system: false }
    assert.deepEqual(attributesOf(point, 7), { cluster: 'C', ...own })
    const times = metrics.get('rocketmq_finish_message_latency')
    assert.equal(String(times?.get(3)?.[0]), 'milliseconds')
    assert.equal(bytesAt(inside(times as Fields, 9, 1), 4).readBigInt64LE(), 5n)
  }
  assert.deepEqual(lines, [])
})

test('the log of a broker gets them as lines, and a collector that is lost is named once', async () => {
  const lines: string[] = []
  const written = new EventTarget()
  const log = (level: string, line: string): void => {
    lines.push(`${level} ${line}`)
    written.dispatchEvent(new Event('line'))
  }
  const samples = new MetricSamples(100)
  samples.add('rocketmq_topic_number', 7)
  const metrics = { samples: samples.take(), common: { cluster: 'C' } }
  const common = { intervalMs: INTERVAL_MS, inDelta: false, maxPoints: 100 }
  let isBroken = false
  const pusher = new MetricsPush({
    push: { ...common, to: 'log' },
    snapshot: () => (isBroken ? Promise.reject(new Error('broken')) : Promise.resolve(metrics)),
    log,
  })
  await once(written, 'line')
  const { resourceMetrics } = JSON.parse((lines[0] ?? '').slice('info '.length))
  const [metric] = resourceMetrics[0].scopeMetrics[0].metrics
  assert.deepEqual(
    [metric.name, Number(metric.gauge.dataPoints[0].asInt)],
    ['rocketmq_topic_number', 7],
  )
  isBroken = true
  while (!lines.at(-1)?.startsWith('warn')) await once(written, 'line')
  isBroken = false
  while (!lines.at(-1)?.includes('resumed')) await once(written, 'line')
  await pusher.close()
  assert.equal(lines.filter((line) => line.includes('failed: broken')).length, 1)
})
