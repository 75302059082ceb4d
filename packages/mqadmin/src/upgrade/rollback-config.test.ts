import assert from 'node:assert/strict'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { parseProperties } from '@ringledger/base'
import { rollbackConfig } from './rollback-config.ts'

function convert(t: TestContext, old: Record<string, string>, saved = {}, topic = '%RETRY%a_b') {
  const root = mkdtempSync(join(tmpdir(), 'rollback-存储 '))
  t.after(() => rmSync(root, { recursive: true }))
  mkdirSync(join(root, 'commitlog'))
  mkdirSync(join(root, 'consumequeue', topic), { recursive: true })
  writeFileSync(join(root, 'commitlog', '0'.repeat(20)), Buffer.alloc(4096))
  const { entries } = parseProperties(Buffer.from(rollbackConfig(old, root, saved).text))
  const { storePathRootDir, storePathCommitLog, mappedFileSizeCommitLog, ...rest } =
    Object.fromEntries(entries.map(({ key, value }) => [key, value]))
  assert.deepEqual(
    [storePathRootDir, storePathCommitLog, mappedFileSizeCommitLog],
    [root, join(root, 'commitlog'), '4096'],
  )
  return rest
}

test('no path of the old store is left, and other settings stay', (t) => {
  const paths = `storePathRootDir storePathCommitLog storePathConsumeQueue storePathIndex abortFile
    storeCheckpoint storePathDLedgerCommitLog storePathEpochFile storePathBrokerIdentity
    readOnlyCommitLogStorePaths brokerConfigPath authConfigPath`.split(/\s+/)
  const kept = { brokerName: 'a\\b', brokerRole: 'SYNC_MASTER', reviveScanTime: '5000' }
  const old = { ...Object.fromEntries(paths.map((key) => [key, '/old/1,/old/2'])), ...kept }
  assert.deepEqual(convert(t, old), { ...kept, brokerId: '0' })
})

test("the fence of a live migration is lifted, and the master's own values return", (t) => {
  const fenced = {
    ...{ brokerId: '100', brokerRole: 'SLAVE', startAcceptSendRequestTimeStamp: '90000000000001' },
    ...{ reviveScanTime: '-1', transactionOpBatchInterval: '10' },
  }
  const saved = { brokerRole: 'SYNC_MASTER', reviveScanTime: '7000' }
  assert.deepEqual(convert(t, fenced, saved), { ...saved, brokerId: '0' })
  assert.deepEqual(convert(t, fenced), { brokerRole: 'ASYNC_MASTER', brokerId: '0' })
})

test('a broker of DLedger mode or controller mode becomes a Master', (t) => {
  for (const mode of [
    { enableDLegerCommitLog: 'true', dLegerPeers: 'n0-a:1', dLegerSelfId: 'n0' },
    { enableControllerMode: 'true', controllerAddr: 'a:1' },
  ]) {
    const old = { ...mode, brokerId: '-1', brokerRole: 'SYNC_MASTER' }
    assert.deepEqual(convert(t, old), { brokerRole: 'ASYNC_MASTER', brokerId: '0' })
  }
})

test("Apache's broker is told to read POP retry topics with V2 names", (t) => {
  const settings = convert(t, { enableRetryTopicV2: 'false' }, {}, '%RETRY%a+b')
  assert.equal(settings.enableRetryTopicV2, 'true')
  assert.equal(settings.retrieveMessageFromPopRetryTopicV1, 'true')
})
