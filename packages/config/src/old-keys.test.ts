import assert from 'node:assert/strict'
import { mkdirSync, mkdtempSync, rmSync, truncateSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { parseProperties } from '@ringledger/base'
import { type BrokerConfig, readBrokerConfig } from './broker-config.ts'

const environment = {
  variables: {},
  homeDirectory: '/home/op',
  hostName: 'host-1',
  address: '10.1.2.3',
  cores: 2,
  memoryBytes: 1_000,
}

function read(text: string): BrokerConfig {
  const file = parseProperties(Buffer.from(`namesrvAddr=localhost:1\n${text}`))
  return readBrokerConfig({ ...file, path: 'broker.conf' }, environment)
}

function storeWith(context: TestContext, files: Readonly<Record<string, number>>): string {
  const root = mkdtempSync(join(tmpdir(), 'old-keys-'))
  context.after(() => rmSync(root, { recursive: true }))
  for (const [name, sizeBytes] of Object.entries(files)) {
    mkdirSync(join(root, name, '..'), { recursive: true })
    writeFileSync(join(root, name), '')
    truncateSync(join(root, name), sizeBytes)
  }
  return root
}

test('old spellings mean what they meant', () => {
  const { settings, warnings } = read(
    'mapedFileSizeCommitLog=536870912\nmapedFileSizeConsumeQueue=300000\nisEnableBatchPush=true',
  )
  assert.equal(settings.mappedFileSizeCommitLog, 536_870_912)
  assert.equal(settings.mappedFileSizeConsumeQueue, 300_000)
  assert.match(warnings[0]!, /:2: "mapedFileSizeCommitLog" is the old spelling/)
})

test('the spelling of today counts where a file has both', () => {
  const text = 'mappedFileSizeCommitLog=536870912\nmapedFileSizeCommitLog=1073741824'
  assert.equal(read(text).settings.mappedFileSizeCommitLog, 536_870_912)
})

test('paths derived from the root are known; only a different one causes a warning', () => {
  const lines = [
    'storePathRootDir=/data/store',
    'storePathConsumeQueue=/data/store/consumequeue',
    'storePathIndex=/data/store/index/',
    'storeCheckpoint=/data/store/checkpoint',
    'abortFile=/data/store/abort',
  ]
  assert.deepEqual(read(lines.join('\n')).warnings, [])
  assert.deepEqual(read('storePathRootDir=/data/store\nstorePathIndex=/index').warnings, [
    'broker.conf:3: storePathIndex=/index has no effect: as in RocketMQ since 4.0 it is /data/store/index',
  ])
})

test('files that RocketMQ made without looking at an old spelling keep their size', (context) => {
  const root = storeWith(context, {
    'consumequeue/TopicTest/0/00000000000000000000': 6_000_000,
    'commitlog/00000000000000000000': 1_073_741_824,
    'commitlog/00000000001073741824': 1_073_741_824,
  })
  const text = `storePathRootDir=${root}\nmapedFileSizeConsumeQueue=300000\n`
  const { settings, warnings } = read(`${text}mapedFileSizeCommitLog=536870912`)
  assert.equal(settings.mappedFileSizeConsumeQueue, 6_000_000)
  assert.equal(settings.mappedFileSizeCommitLog, 1_073_741_824)
  assert.match(warnings.join('\n'), /write mappedFileSizeConsumeQueue=6000000, which is used/)
  const short = storeWith(context, { 'consumequeue/TopicTest/0/00000000000000000000': 40 })
  const kept = read(`storePathRootDir=${short}\nmapedFileSizeConsumeQueue=300000`)
  assert.equal(kept.settings.mappedFileSizeConsumeQueue, 300_000)
})
