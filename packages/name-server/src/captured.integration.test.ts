/**
 * Sends requests recorded from real clients to our name server. Its responses must mean the same as
 * those that Apache's name server gave.
 */
import assert from 'node:assert/strict'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, it } from 'node:test'
import { decodeCommand, parseLenientJson, type RemotingCommand } from '@ringledger/protocol'
import { RawClient } from './raw-client-fake.ts'
import { type RunningNameServer, runNameServer } from './server.ts'

const FRAMES = JSON.parse(
  readFileSync(new URL('../testdata/captured-frames.json', import.meta.url), 'utf8'),
) as Record<string, { request: string; response: string }>

const TOPIC = { order: false, perm: 6, readQueueNums: 4, topicSysFlag: 0, writeQueueNums: 4 }

describe('captured requests', () => {
  let server: RunningNameServer
  let directory: string
  let client: RawClient
  const replayed = new Set<string>()

  beforeEach(async () => {
    directory = mkdtempSync(join(tmpdir(), 'name-server-'))
    const configStorePath = join(directory, 'namesrv.properties')
    writeFileSync(configStorePath, '')
    server = await runNameServer({ listenPort: 0, host: '127.0.0.1', configStorePath })
    client = await RawClient.connect(server.port)
  })

  afterEach(async () => {
    await client.close()
    await server.close()
    rmSync(directory, { recursive: true })
  })

  function captured(name: string): RemotingCommand {
    const frame = FRAMES[name]?.response
    assert.ok(frame, `${name} is not in the captured frames`)
    return decodeCommand(Buffer.from(frame, 'hex'))
  }

  /** Sends the captured request; code, opaque, flag and ext must be the captured ones. */
  async function replay(name: string): Promise<RemotingCommand> {
    const expected = captured(name)
    client.send(Buffer.from(FRAMES[name]!.request, 'hex'))
    const actual = await client.receive()
    replayed.add(name)
    const { code, opaque, flag, ext, serializeType } = actual
    assert.deepEqual(
      { code, opaque, flag, ext, serializeType },
      {
        code: expected.code,
        opaque: expected.opaque,
        flag: expected.flag,
        ext: expected.ext,
        serializeType: expected.serializeType,
      },
    )
    return actual
  }

  async function replayWithBody(name: string): Promise<void> {
    const actual = await replay(name)
    assert.deepEqual(json(actual.body), json(captured(name).body))
    assert.equal(actual.body.includes(' '), false, 'the body has no blanks')
    const hasBareIds = (body: Buffer): boolean => /"brokerAddrs":\{\d/.test(`${body}`)
    const isBare = name.includes('-105-') && hasBareIds(captured(name).body)
    assert.equal(hasBareIds(actual.body), isBare, 'the ids of a route are written as by Apache')
    if (!isBare) assert.doesNotThrow(() => JSON.parse(`${actual.body}`), 'it is standard JSON')
  }

  async function register(topics: string[], dataVersion: object): Promise<void> {
    const wrapper = { dataVersion, topicConfigTable: configs(topics) }
    const registered = await client.request({
      code: 103,
      ext: {
        brokerName: 'broker-a',
        brokerAddr: '127.0.0.1:20911',
        clusterName: 'DefaultCluster',
        haServerAddr: '127.0.0.1:20912',
        brokerId: 0,
      },
      body: Buffer.from(JSON.stringify({ topicConfigSerializeWrapper: wrapper })),
    })
    assert.equal(registered.code, 0)
  }

  const FIRST_VERSION = { counter: 1, stateVersion: 0, timestamp: 1 }

  it('registers a broker with all topics, then adds one topic', async () => {
    await replay('ns-103-register-broker-full')
    await replay('ns-103-register-broker-incremental-one-topic')
    const topics = await client.request({ code: 206 })
    const { topicList } = json(topics.body) as { topicList: string[] }
    assert.equal(topicList.length, 17)
    assert.ok(topicList.includes('Cap54Normal'))
  })

  it('rejects the registration of a single topic while the broker is unknown', async () => {
    client.send(Buffer.from(FRAMES['ns-103-register-broker-incremental-one-topic']!.request, 'hex'))
    const { code, remark } = await client.receive()
    assert.deepEqual({ code, remark }, { code: 1, remark: 'register broker failed' })
  })

  it('serves route requests of Java and Go clients, also with binary headers', async () => {
    await replay('ns-103-register-broker-full')
    await replayWithBody('ns-105-route-ok-v493-standard-json')
    await replayWithBody('ns-105-route-from-go-v317')
    await replayWithBody('ns-105-route-from-4.9.4-binary-request')
  })

  it('sends the same bytes as Apache to clients that read standard JSON', async () => {
    await replay('ns-103-register-broker-full')
    const actual = await replay('ns-105-route-ok-v493-standard-json')
    assert.deepEqual(actual.body, captured('ns-105-route-ok-v493-standard-json').body)
  })

  it('returns 17 for an unknown topic', async () => {
    const { remark } = await replay('ns-105-route-not-exist')
    assert.match(remark ?? '', /^No topic route info in name server for the topic: Cap54Normal/)
  })

  it('shows the cluster and its member group', async () => {
    await replay('ns-103-register-broker-full')
    await replayWithBody('ns-106-cluster-info')
    await replayWithBody('raw-ns-901-broker-member-group')
  })

  it('unregisters', async () => {
    await replay('ns-103-register-broker-full')
    await replay('ns-104-unregister-broker')
    const cluster = await client.request({ code: 106 })
    assert.deepEqual(json(cluster.body), { brokerAddrTable: {}, clusterAddrTable: {} })
  })

  it('lists topics', async () => {
    for (const name of ['ns-206-all-topic-list', 'raw-ns-224-topics-by-cluster']) {
      const expected = topicsIn(captured(name).body)
      await register(expected, FIRST_VERSION)
      assert.deepEqual(topicsIn((await replay(name)).body), expected)
      await client.close()
      await server.close()
      server = await runNameServer({ listenPort: 0, host: '127.0.0.1' })
      client = await RawClient.connect(server.port)
    }
  })

  it('lists system and unit topics', async () => {
    await replay('ns-103-register-broker-full')
    const name = 'raw-ns-304-system-topic-list-from-ns'
    const actual = (await replay(name)).body
    assert.deepEqual(topicsIn(actual), topicsIn(captured(name).body))
    assert.equal((json(actual) as { brokerAddr: string }).brokerAddr, '127.0.0.1:20911')
    await replayWithBody('raw-ns-311-unit-topic-list')
  })

  it('removes and restores write permission', async () => {
    const topics = Array.from({ length: 40 }, (_, index) => `T${index}`)
    await register(topics, FIRST_VERSION)
    await replay('ns-205-wipe-write-perm')
    assert.match((await route('T7')).body.toString(), /"perm":4/)
    await replay('ns-327-add-write-perm')
    assert.match((await route('T7')).body.toString(), /"perm":6/)
  })

  const route = (topic: string) => client.request({ code: 105, ext: { topic } })

  it('deletes a topic', async () => {
    await register(['%RETRY%GID_ADM', 'Other'], FIRST_VERSION)
    await replay('ns-216-delete-topic-in-namesrv')
    assert.equal((await route('%RETRY%GID_ADM')).code, 17)
    assert.equal((await route('Other')).code, 0)
  })

  it('registers a single topic and routes it', async () => {
    await replay('ns-103-register-broker-full')
    await replay('raw-ns-217-register-topic')
    await replayWithBody('raw-ns-105-accept-standard-json')
  })

  it('serves a route request of ali-ons', async () => {
    await replay('ns-103-register-broker-full')
    const queues = { brokerName: 'broker-a', readQueueNums: 2, writeQueueNums: 2, perm: 6 }
    const body = Buffer.from(JSON.stringify({ queueDatas: [queues] }))
    await client.request({ code: 217, ext: { topic: 'CapOns' }, body })
    await replayWithBody('ons-105-route')
  })

  it('keeps the KV configuration', async () => {
    await replay('ns-100-put-kv-order-conf')
    await replay('ns-101-get-kv')
    await replay('ns-102-delete-kv')
    await replayWithBody('raw-ns-219-kvlist')
    const absent = await replay('raw-ns-101-not-found')
    assert.equal(absent.remark, captured('raw-ns-101-not-found').remark)
    const noList = await replay('raw-ns-219-kvlist-not-found')
    assert.equal(noList.remark, captured('raw-ns-219-kvlist-not-found').remark)
  })

  it('shows and changes its settings', async () => {
    const ourSettings = properties((await replay('ns-319-get-namesrv-config')).body)
    const apacheSettings = properties(captured('ns-319-get-namesrv-config').body)
    for (const [key, value] of ourSettings) {
      if (OWN_KEYS.has(key)) continue
      assert.ok(apacheSettings.has(key), `${key} is not a key of Apache's name server`)
      if (MACHINE_KEYS.has(key)) continue
      assert.equal(value, apacheSettings.get(key), key)
    }
    await replay('ns-318-update-namesrv-config')
    const changed = properties((await client.request({ code: 319 })).body)
    assert.equal(changed.get('orderMessageEnable'), 'true')
  })

  it('compares data versions', async () => {
    const known = json(captured('raw-ns-322-query-data-version').body) as object
    await register(['A', 'B'], known)
    await replayWithBody('raw-ns-322-query-data-version')
  })

  it('accepts heartbeats', async () => {
    await replay('raw-ns-904-broker-heartbeat')
  })

  it('returns 3 for request codes that only brokers know', async () => {
    const { remark } = await replay('raw-ns-34-unsupported-code')
    assert.equal(remark, ' request type 34 not supported')
  })

  it('has replayed every captured request', () => {
    assert.deepEqual(Object.keys(FRAMES).sort(), [...replayed].sort())
  })
})

const MACHINE_KEYS = new Set(['configStorePath', 'bindAddress', 'listenPort', 'configBlackList'])
/** Settings that only RingLedger has. */
const OWN_KEYS = new Set(['logLevel'])

function configs(topics: string[]): Record<string, object> {
  return Object.fromEntries(topics.map((topicName) => [topicName, { ...TOPIC, topicName }]))
}

function json(body: Buffer): unknown {
  return body.length === 0 ? undefined : parseLenientJson(body.toString('utf8'))
}

function topicsIn(body: Buffer): string[] {
  return (json(body) as { topicList: string[] }).topicList.sort()
}

function properties(body: Buffer): Map<string, string> {
  const lines = body.toString('utf8').trimEnd().split('\n')
  return new Map(lines.map((line) => line.split('=', 2) as [string, string]))
}
