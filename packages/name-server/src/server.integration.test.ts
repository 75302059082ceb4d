import assert from 'node:assert/strict'
import { EventEmitter, once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import { crc32, deflateSync } from 'node:zlib'
import { FakeClock, InjectedDefect, LedgerError } from '@ringledger/base'
import {
  encodeCommand,
  ONEWAY_FLAG,
  parseJsonBody,
  type RemotingCommand,
} from '@ringledger/protocol'
import { KvConfig } from './kv.ts'
import type { Log } from './log.ts'
import { RawClient } from './raw-client-fake.ts'
import { type NameServerOptions, type RunningNameServer, runNameServer } from './server.ts'
import type { Timers } from './timers.ts'

const LOCAL = { listenPort: 0, host: '127.0.0.1' }
const BROKER = {
  brokerName: 'RaftNode00',
  clusterName: 'RaftCluster',
  brokerAddr: '127.0.0.1:30911',
  haServerAddr: '127.0.0.1:30912',
  brokerId: 0,
}
const QUEUES = { perm: 6, readQueueNums: 4, writeQueueNums: 8, topicSysFlag: 0 }

async function start(t: TestContext, options: NameServerOptions = {}): Promise<RunningNameServer> {
  const server = await runNameServer({ ...LOCAL, ...options })
  t.after(() => server.close())
  return server
}

async function dial(t: TestContext, server: RunningNameServer): Promise<RawClient> {
  const client = await RawClient.connect(server.port)
  t.after(() => client.close())
  return client
}

function temporaryDirectory(t: TestContext): string {
  const directory = mkdtempSync(join(tmpdir(), 'ringledger-ns-'))
  t.after(() => rmSync(directory, { recursive: true, force: true }))
  return directory
}

function jsonBody(topics: string[], dataVersion: object = {}): Buffer {
  const topicConfigTable = Object.fromEntries(topics.map((topic) => [topic, QUEUES]))
  return Buffer.from(
    JSON.stringify({ topicConfigSerializeWrapper: { dataVersion, topicConfigTable } }),
  )
}

function compressedBody(lines: string[]): Buffer {
  const part = (text: string) => {
    const bytes = Buffer.from(text)
    const length = Buffer.alloc(4)
    length.writeInt32BE(bytes.length)
    return Buffer.concat([length, bytes])
  }
  const count = Buffer.alloc(4)
  count.writeInt32BE(lines.length)
  const version = part('{"counter":7,"stateVersion":2,"timestamp":3}')
  const rest = [part('[]'), Buffer.alloc(4)]
  return deflateSync(Buffer.concat([version, count, ...lines.map(part), ...rest]), { level: 9 })
}

function register(
  client: RawClient,
  body: Buffer,
  ext: Record<string, string | number | boolean> = {},
): Promise<RemotingCommand> {
  return client.request({ code: 103, ext: { ...BROKER, ...ext }, body })
}

async function topicsOf(client: RawClient): Promise<string[]> {
  const response = await client.request({ code: 206 })
  return (JSON.parse(response.body.toString()) as { topicList: string[] }).topicList.sort()
}

/** Emits each log message as an event of that name. */
class EventLog extends EventEmitter implements Log {
  info(fields: object, message: string): void {
    this.emit(message, fields)
  }
  warn(fields: object, message: string): void {
    this.emit(message, fields)
  }
  error(fields: object, message: string): void {
    this.emit(message, fields)
  }
}

class ManualTimers implements Timers {
  lastDelayMs = 0
  #callback = (): void => {}

  after(delayMs: number, callback: () => void): () => void {
    this.lastDelayMs = delayMs
    this.#callback = callback
    return () => {}
  }

  fire(): void {
    this.#callback()
  }
}

describe('registration over the wire', () => {
  it('reads compressed bodies', async (t) => {
    const client = await dial(t, await start(t))
    const body = compressedBody([
      'TopicA 4 8 6 SINGLE_TAG {"+message.type":"NORMAL"}',
      '%RETRY%group 1 1 6 SINGLE_TAG',
    ])
    const crc = crc32(body) & 0x7fff_ffff
    assert.equal((await register(client, body, { compressed: true, bodyCrc32: crc })).code, 0)
    assert.deepEqual(await topicsOf(client), ['%RETRY%group', 'TopicA'])
    const route = await client.request({ code: 105, ext: { topic: 'TopicA' } })
    const { queueDatas } = JSON.parse(route.body.toString())
    assert.deepEqual(queueDatas, [{ brokerName: 'RaftNode00', ...QUEUES }])
  })

  it('rejects a body that does not match its checksum, unless that is 0', async (t) => {
    const client = await dial(t, await start(t))
    const body = jsonBody(['A', 'B'])
    const rejected = await register(client, body, { bodyCrc32: (crc32(body) & 0x7fff_ffff) ^ 1 })
    assert.deepEqual([rejected.code, rejected.remark], [1, 'crc32 not match'])
    assert.deepEqual(await topicsOf(client), [])
    assert.equal((await register(client, body, { bodyCrc32: 0 })).code, 0)
  })

  it('returns code 1 for invalid bodies and fields, and stores nothing of them', async (t) => {
    const client = await dial(t, await start(t))
    const body = jsonBody(['A', 'B'])
    const bomb = deflateSync(Buffer.alloc(80 * 1024 * 1024), { level: 1 })
    const attempts = [
      () => register(client, Buffer.from('{')),
      () => register(client, Buffer.from('[]')),
      () => register(client, body, { compressed: true }),
      () => register(client, bomb, { compressed: true }),
      () => register(client, deflateSync(Buffer.from([0, 0, 1, 0])), { compressed: true }),
      () => register(client, body, { brokerAddr: 'nowhere' }),
      () => register(client, body, { brokerId: -1 }),
      () => register(client, body, { brokerName: 'a\nb' }),
      () => register(client, body, { clusterName: 'x'.repeat(300) }),
      () => client.request({ code: 103, ext: {}, body }),
    ]
    for (const attempt of attempts) assert.equal((await attempt()).code, 1)
    assert.deepEqual(await topicsOf(client), [])
  })

  it('ignores topics with invalid names and keeps the others', async (t) => {
    const client = await dial(t, await start(t))
    await register(client, jsonBody(['good', 'bad name', 'worse\n', 'ü', '__proto__']))
    assert.deepEqual(await topicsOf(client), ['__proto__', 'good'])
  })

  it('responds to a slave with its master and the ordered topics', async (t) => {
    const client = await dial(t, await start(t))
    await client.request({
      code: 100,
      ext: { namespace: 'ORDER_TOPIC_CONFIG', key: 'Ordered', value: 'RaftNode00:4' },
    })
    await register(client, jsonBody(['A', 'B']))
    const slave = await register(client, jsonBody(['A', 'B']), {
      brokerId: 1,
      brokerAddr: '127.0.0.1:30921',
    })
    assert.deepEqual(slave.ext, {
      masterAddr: BROKER.brokerAddr,
      haServerAddr: BROKER.haServerAddr,
    })
    assert.deepEqual(JSON.parse(slave.body.toString()), { table: { Ordered: 'RaftNode00:4' } })
  })

  it('responds to an outdated leader with an empty success and ignores it', async (t) => {
    const client = await dial(t, await start(t))
    await register(client, jsonBody(['A', 'B'], { stateVersion: 4, counter: 1, timestamp: 1 }))
    const old = await register(client, jsonBody(['A', 'B'], { stateVersion: 3 }), {
      brokerAddr: '127.0.0.1:30921',
    })
    assert.deepEqual([old.code, old.ext, old.body.length], [0, {}, 0])
    const cluster = await client.request({ code: 106 })
    assert.match(cluster.body.toString(), /"brokerAddrs":\{"0":"127\.0\.0\.1:30911"\}/)
  })

  it('adds the queue counts of ordered topics to routes if it is configured to', async (t) => {
    const client = await dial(t, await start(t, { settings: { orderMessageEnable: true } }))
    const value = 'RaftNode00:4'
    await client.request({ code: 100, ext: { namespace: 'ORDER_TOPIC_CONFIG', key: 'A', value } })
    await register(client, jsonBody(['A', 'B']))
    const route = await client.request({ code: 105, ext: { topic: 'A' } })
    assert.equal(JSON.parse(route.body.toString()).orderTopicConf, value)
  })

  it('escapes non-ASCII names only for clients that read standard JSON', async (t) => {
    const client = await dial(t, await start(t))
    await register(client, jsonBody(['A', 'B']), { clusterName: 'Köln' })
    const route = async (version: number) => {
      const response = await client.request({ code: 105, ext: { topic: 'A' }, version })
      assert.equal(parseJsonBody(response.body).brokerDatas[0].cluster, 'Köln')
      return response.body.toString()
    }
    assert.match(await route(493), /K\\u00F6ln/)
    assert.match(await route(317), /Köln/)
  })
})

describe('a broker that goes away', () => {
  it('is removed when its connection closes', async (t) => {
    const log = new EventLog()
    const server = await start(t, { log })
    const client = await dial(t, server)
    const broker = await RawClient.connect(server.port)
    await register(broker, jsonBody(['A', 'B']))
    assert.deepEqual(await topicsOf(client), ['A', 'B'])
    const disconnected = once(log, 'broker disconnected')
    await broker.close()
    await disconnected
    assert.deepEqual(await topicsOf(client), [])
  })

  it('is removed and disconnected after its timeout without a message', async (t) => {
    const clock = new FakeClock()
    const timers = new ManualTimers()
    const server = await start(t, { clock, timers })
    const client = await dial(t, server)
    const broker = await dial(t, server)
    await register(broker, jsonBody(['A', 'B']), { heartbeatTimeoutMillis: 10_000 })
    clock.advance(10_000)
    timers.fire()
    assert.deepEqual(await topicsOf(client), ['A', 'B'])
    clock.advance(1)
    timers.fire()
    await broker.closed()
    assert.deepEqual(await topicsOf(client), [])
    assert.equal(timers.lastDelayMs, 5_000)
  })
})

describe('a request', () => {
  it('gets no response when it is one-way, whether it succeeds or not', async (t) => {
    const client = await dial(t, await start(t))
    for (const code of [106, 103, 9_999]) {
      client.send(encodeCommand({ code, opaque: 1, flag: ONEWAY_FLAG }))
    }
    assert.equal((await client.request({ code: 106 })).opaque, 0)
  })

  it('that is malformed closes only its own connection', async (t) => {
    const server = await start(t)
    const client = await dial(t, server)
    const malformed = [
      Buffer.from('GET / HTTP/1.1\r\n\r\n'),
      Buffer.from([0, 0, 0, 6, 0, 0, 0, 2, 0x7b, 0x7b]),
      Buffer.from([0, 0, 0, 8, 9, 0, 0, 0, 1, 2, 3, 4]),
      Buffer.from([0x7f, 0xff, 0xff, 0xff]),
    ]
    for (const bytes of malformed) {
      const hostile = await RawClient.connect(server.port)
      hostile.send(bytes)
      await hostile.closed()
    }
    assert.equal((await client.request({ code: 106 })).code, 0)
  })

  it('with a missing field gets code 1 and the name of the field', async (t) => {
    const client = await dial(t, await start(t))
    for (const code of [
      100, 101, 102, 103, 104, 105, 205, 216, 217, 219, 224, 322, 327, 901, 904,
    ]) {
      const { code: result, remark } = await client.request({ code })
      assert.equal(result, 1, `code ${code}`)
      assert.match(remark ?? '', /'\w+' is missing$/, `code ${code}`)
    }
  })

  it('for a route is rejected while brokers register, if configured so', async (t) => {
    const clock = new FakeClock()
    const settings = { needWaitForService: true, waitSecondsForService: 45 }
    const client = await dial(t, await start(t, { clock, settings }))
    await register(client, jsonBody(['A', 'B']))
    const early = await client.request({ code: 105, ext: { topic: 'A' } })
    assert.deepEqual([early.code, early.remark], [1, 'name server not ready'])
    clock.advance(45_000)
    assert.equal((await client.request({ code: 105, ext: { topic: 'A' } })).code, 0)
  })

  it('for a topic list can be switched off', async (t) => {
    const settings = { enableAllTopicList: false, enableTopicList: false }
    const client = await dial(t, await start(t, { settings }))
    for (const code of [206, 304, 311, 312, 313]) {
      const { code: result, remark } = await client.request({ code })
      assert.deepEqual([result, remark], [1, 'disable'])
    }
  })
})

describe('a name server', () => {
  it('fails to start with PORT_BUSY when its port is in use', async (t) => {
    const first = await start(t)
    await assert.rejects(runNameServer({ ...LOCAL, listenPort: first.port }), (error) => {
      assert.ok(error instanceof LedgerError)
      assert.equal(error.code, 'PORT_BUSY')
      assert.match(error.message, new RegExp(`port ${first.port} `))
      return true
    })
  })

  it('closes connections beyond its limit', async (t) => {
    const server = await start(t, { maxConnections: 1 })
    const first = await RawClient.connect(server.port)
    t.after(() => first.close())
    await first.request({ code: 106 })
    const second = await dial(t, server)
    await second.closed()
  })

  it('keeps its KV configuration and settings after a restart', async (t) => {
    const directory = temporaryDirectory(t)
    const files = {
      kvConfigPath: join(directory, 'deep', 'kvConfig.json'),
      configStorePath: join(directory, 'namesrv.properties'),
    }
    writeFileSync(files.configStorePath, '# ours\norderMessageEnable = false\nlistenPort=1')
    const first = await runNameServer({ ...LOCAL, ...files })
    const client = await RawClient.connect(first.port)
    await client.request({ code: 100, ext: { namespace: 'N', key: 'k', value: 'v=1' } })
    const body = Buffer.from('orderMessageEnable=true\nserverWorkerThreads=3\n')
    assert.equal((await client.request({ code: 318, body })).code, 0)
    await client.close()
    await first.close()

    assert.deepEqual(JSON.parse(readFileSync(files.kvConfigPath, 'utf8')), {
      configTable: { N: { k: 'v=1' } },
    })
    assert.equal(
      readFileSync(files.configStorePath, 'utf8'),
      '# ours\norderMessageEnable = true\nlistenPort=1\nserverWorkerThreads=3\n',
    )
    const again = await dial(t, await start(t, files))
    const read = await again.request({ code: 101, ext: { namespace: 'N', key: 'k' } })
    assert.equal(read.ext.value, 'v=1')
  })

  it('changes no setting when one of the changes is invalid', async (t) => {
    const client = await dial(t, await start(t))
    const before = (await client.request({ code: 319 })).body.toString()
    const change = async (text: string) => {
      const { code } = await client.request({ code: 318, body: Buffer.from(text) })
      return code
    }
    assert.equal(await change('kvConfigPath=/tmp/x'), 16)
    assert.equal(await change('orderMessageEnable=true\nnoSuchKey=1'), 1)
    assert.equal(await change('orderMessageEnable=yes'), 1)
    assert.equal(await change('scanNotActiveBrokerInterval=x'), 1)
    assert.equal(await change('listenPort=1'), 1)
    assert.equal(await change('=1'), 1)
    assert.equal(await change('productEnvName=x\\nkvConfigPath=/tmp/x'), 1)
    assert.equal((await client.request({ code: 319 })).body.toString(), before)
  })

  it('an invalid KV file prevents the start', async (t) => {
    const kvConfigPath = join(temporaryDirectory(t), 'kvConfig.json')
    writeFileSync(kvConfigPath, '{"configTable":{"N":{"k":1}}}')
    await assert.rejects(runNameServer({ ...LOCAL, kvConfigPath }), {
      message: `${kvConfigPath}: the value of N/k is not a string`,
    })
    writeFileSync(kvConfigPath, 'not json')
    const start = `${kvConfigPath} is not a KV configuration: `
    await assert.rejects(runNameServer({ ...LOCAL, kvConfigPath }), (error) => {
      return error instanceof LedgerError && error.message.startsWith(start)
    })
  })
})

it('fails only the request or the connection that meets an exception', async (t) => {
  const inject = () => {
    throw new InjectedDefect('planned')
  }
  const server = await start(t, { onRegistered: inject })
  const [client, broker] = [await dial(t, server), await dial(t, server)]
  const request = { code: 100, ext: { namespace: 'n', key: 'k', value: 'v' } }
  t.mock.method(KvConfig.prototype, 'put', inject, { times: 1 })
  const failed = await client.request(request)
  assert.deepEqual([failed.code, failed.remark], [1, 'planned'])
  register(broker, jsonBody(['T'])).catch(() => {})
  // It rejects for a reset.
  await broker.closed().catch(() => {})
  assert.equal((await client.request(request)).code, 0)
})
