/** The start of a fenced witness, on real files and without its threads. */
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { NO_IDENTITY } from '@ringledger/base'
import { NodeDisk, openStore, readIdentity, saveFence } from '@ringledger/io'
import { ledgerSettingsOf } from '../settings/ledger-settings.ts'
import { testSettings } from '../settings/settings-fake.ts'
import { FenceableReplica } from './fenceable-replica.ts'

async function startFenced(t, memberIds: readonly string[]) {
  const storePathRootDir = mkdtempSync(join(tmpdir(), 'fenced-'))
  t.after(() => rmSync(storePathRootDir, { recursive: true }))
  const settings = {
    ...testSettings({ storePathRootDir, mappedFileSizeCommitLog: 65_536, maxMessageSize: 1_024 }),
    storePathDLedgerCommitLog: join(storePathRootDir, 'witness-n2', 'data'),
    dLegerSelfId: 'n2',
    peers: [{ id: 'n2', host: '127.0.0.1', port: 1, witness: true }],
    nameServers: [],
  }
  const config = ledgerSettingsOf(settings).store
  const { store } = openStore(config, new NodeDisk())
  const members = memberIds.map((id) => ({ id, address: '127.0.0.1:1', votes: true }))
  const lists = { committed: { firstPosition: 0, term: 0, members }, latest: null }
  store.hardState.save({ term: 1, votedFor: null, lists })
  store.saveIdentity({ ...NO_IDENTITY, groupId: 'old' })
  store.closeClean()
  saveFence(new NodeDisk(), store.layout, {
    groupId: 'old',
    endPosition: 0,
    lastTerm: 0,
    proof: '',
  })
  const never = new Promise(() => {})
  const replica = new FenceableReplica(
    settings,
    () => {},
    1,
    async ({ joinsGroup }) => {
      const status = () => ({ role: joinsGroup ? 'joins' : 'founds' })
      return { whenServing: never, whenFailed: never, status, close: async () => {} }
    },
  )
  await replica.start()
  await replica.close()
  return [replica.status().role, readIdentity(config)?.groupId]
}

test('a fenced witness keeps its store, unless its broker group had removed it', async (t) => {
  assert.deepEqual(await startFenced(t, ['n0', 'n2']), ['fenced', 'old'])
  assert.deepEqual(await startFenced(t, ['n0']), ['joins', undefined])
})
