/**
 * The stores that releases wrote (`record.ts`) open whole. The broker's clock is set to a fixed
 * time after the recording, so the result does not depend on the date.
 */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { existsSync, mkdtempDisposableSync, readdirSync, readFileSync, renameSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { decodeMessage, MessageSysFlag, RequestCode } from '@ringledger/protocol'
import { Cluster } from '../../harness/cluster.ts'
import { eventually } from '../../harness/eventually.ts'
import { mqadmin } from '../../harness/mqadmin.ts'
import { LAST_RELEASE } from '../../harness/released.ts'
import { assertAllFound, ContentReader } from '../broker-content.ts'
import {
  ADMIN,
  bucketSettings,
  type Expected,
  HOUR_MS,
  type Manifest,
  OPENED_AFTER_MS,
  parseManifest,
  SAMPLES,
  SHOP,
  servedAt,
} from './sample.ts'
import { PRODUCER_GROUP, Session } from './session.ts'

const ID = 'n0'
const SETTINGS = {
  transactionCheckInterval: '200',
  // Neither a slow host nor its full disk may take anything from the store.
  transactionCheckMax: '65000',
  laneGraceMs: '3600000',
  cleanFileForciblyEnable: 'false',
}
/** The broker appends its own records and redeliveries to these. */
const OWN_TOPICS = /^(rmq_sys_|RMQ_SYS_|SCHEDULE_TOPIC_|%RETRY%)/

const releases = readdirSync(SAMPLES).map((name) => basename(name, '.tar.gz'))

test('the last release has a sample', () => assert.ok(releases.includes(LAST_RELEASE)))

for (const release of releases) {
  test(`the store of ${release} opens whole`, (t) => check(t, release, 'store'))
  const files = execFileSync('tar', ['tzf', join(SAMPLES, `${release}.tar.gz`)], {
    encoding: 'utf8',
  })
  if (!files.includes('./bucket/')) continue
  test(`the bucket of ${release} is restored whole`, (t) => check(t, release, 'bucket'))
}

async function check(t: TestContext, release: string, from: 'store' | 'bucket'): Promise<void> {
  const sample = mkdtempDisposableSync(join(tmpdir(), 'sample-'))
  let cluster: Cluster | undefined
  t.after(async () => {
    if (!t.passed) process.stderr.write(cluster?.logs() ?? '')
    await cluster?.stop()
    sample.remove()
  })
  execFileSync('tar', ['xzf', join(SAMPLES, `${release}.tar.gz`), '-C', sample.path])
  const manifest = parseManifest(readFileSync(join(sample.path, 'manifest.json'), 'utf8'))
  const bucket = existsSync(join(sample.path, 'bucket')) && bucketSettings(sample.path)
  const clock = clockAt(manifest.recordedAtMs + OPENED_AFTER_MS)
  cluster = await Cluster.start({
    nodes: 1,
    later: [ID],
    settings: { ...manifest.settings, ...SETTINGS, ...bucket },
    environment: () => clock,
  })
  if (from === 'store') renameSync(join(sample.path, ID), cluster.storeOf(ID))
  else {
    const config = join(cluster.directory, `${ID}.conf`)
    const source = ['--from', 's3://bucket', '--as', 'new-group']
    await mqadmin(['store', 'restore', '-c', config, ...source], [0], clock)
  }
  await cluster.restart(ID)
  await assertWhole(cluster.addressOf(ID), manifest)
}

function clockAt(wallMs: number): NodeJS.ProcessEnv {
  const preload = JSON.stringify(join(import.meta.dirname, 'shifted-clock.cjs'))
  return {
    NODE_OPTIONS: `${process.env.NODE_OPTIONS ?? ''} --require ${preload}`,
    RINGLEDGER_TEST_CLOCK_SHIFT_MS: `${wallMs - Date.now()}`,
  }
}

async function assertWhole(address: string, { served, expected }: Manifest): Promise<void> {
  const hasUsers = SHOP.accessKey in served.tables.users
  const { content, tables } = await servedAt(address, hasUsers)
  assertHasTables(tables, served.tables, expected)
  for (const [name, { first, messages }] of served.content) {
    assert.equal(content.get(name)?.first, first, `the first offset of ${name}`)
    assert.deepEqual(content.get(name).messages.slice(0, messages.length), messages, name)
  }
  const ofUsers = new Map([...served.content].filter(([name]) => !OWN_TOPICS.test(name)))
  await ContentReader.at(address, (reader) => assertAllFound(reader, ofUsers), ADMIN)

  using session = await Session.open(address, ADMIN)
  for (const { group, topic, bodies } of expected.pulls) {
    assert.deepEqual(await session.pull(group, topic), bodies, `${group} pulls ${topic}`)
  }
  const checked = await commitOnCheckBack(session)
  const popped = expected.pops.map(() => [])
  const hasHappened = async (): Promise<true> => {
    for (const [at, { fields }] of expected.pops.entries()) {
      const more = await session.pop({ ...fields, invisibleTime: `${HOUR_MS}` })
      popped[at] = [...popped[at], ...more.map(({ text }) => text)].sort()
    }
    assert.deepEqual(
      popped,
      expected.pops.map(({ bodies }) => bodies),
    )
    assert.deepEqual(checked, new Set(expected.openTransactions))
    for (const [topic, bodies] of Object.entries(expected.arrivals)) {
      const arrived = (await session.pull('Shop', topic)).slice(
        served.content.get(`${topic}/0`)?.end,
      )
      assert.deepEqual(arrived.sort(), bodies.toSorted(), topic)
    }
    return true
  }
  await eventually(hasHappened, { what: 'everything that is due' })
  // Whatever is wrongly due has had the time that the rest needed.
  await hasHappened()
  for (const [name, { end }] of (await servedAt(address, hasUsers)).content) {
    if (OWN_TOPICS.test(name)) continue
    const arrivalCount = expected.arrivals[name.split('/')[0]]?.length ?? 0
    assert.equal(end, (served.content.get(name)?.end ?? 0) + arrivalCount, `the end of ${name}`)
  }

  using shop = await Session.open(address, SHOP)
  assert.equal((await shop.send('Orders', 'new')).queueOffset, served.content.get('Orders/0').end)
  if (hasUsers) await assert.rejects(shop.send('Old', 'denied'), /no permission/)
}

/** Later releases may add fields and rows. */
function assertHasTables(tables, recorded, { pops }: Expected): void {
  // The offsets of these consumer groups move with the timeouts, and their deliveries are checked.
  const popping = pops.map(({ fields }) => fields.consumerGroup)
  for (const [table, rows] of Object.entries(recorded)) {
    // A password is listed with a random salt, so it is checked by a signed request.
    for (const [name, { password: _, ...row }] of Object.entries(rows)) {
      if (table === 'offsets' && popping.includes(name.split('@')[1])) continue
      assert.partialDeepStrictEqual({ [name]: tables[table][name] }, { [name]: row })
    }
  }
}

/** Returns the bodies of the transactions that the broker asks about, as it does so. */
async function commitOnCheckBack(session: Session): Promise<Set<string>> {
  const checked = new Set<string>()
  session.client.onRequest = async ({ code, ext, body }) => {
    if (code !== RequestCode.CHECK_TRANSACTION_STATE) return
    const text = decodeMessage(body, 0).body.toString()
    if (checked.has(text)) return
    checked.add(text)
    const half = {
      id: ext.msgId,
      queueOffset: ext.tranStateTableOffset,
      physicalOffset: ext.commitLogOffset,
    }
    await session.endTransaction(half, MessageSysFlag.TRANSACTION_COMMIT_TYPE, true)
  }
  const producerDataSet = [{ groupName: PRODUCER_GROUP }]
  await session.post(RequestCode.HEART_BEAT, { clientID: 'producer', producerDataSet })
  return checked
}
