import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { probePort } from '@ringledger/network'
import { LegacyLogAgreement } from './agreement.ts'
import { makePlainStore } from './plain-store-fake.ts'

const HOST = '127.0.0.1'

// No broker starts here and no timer fires, so a replica that misses a response waits forever.
for (const messages of [0, 80]) {
  test(`replicas with ${messages} old messages respond to each other before they leave`, async (t) => {
    t.mock.timers.enable({ apis: ['setTimeout'] })
    const directory = mkdtempSync(join(tmpdir(), 'agreement-'))
    t.after(() => rmSync(directory, { recursive: true }))
    const members = await Array.fromAsync(['n0', 'n1', 'n2'], async (id) => ({
      id,
      host: HOST,
      port: await probePort({ host: HOST, port: 0 }),
    }))
    const runs = []
    for (const { id: selfId } of members) {
      const root = join(directory, selfId)
      makePlainStore(root, { messages })
      const paths = { root, commitLog: join(root, 'commitlog'), raftLog: join(root, 'raft') }
      const sizes = { segmentBytes: 2 ** 20, maxEntryBytes: 2 ** 16, arenaBytes: 2 ** 20 }
      const ledger = { selfId, members, group: 'g', bindAddress: HOST, ...sizes }
      const listening = Promise.withResolvers()
      const broker = { log() {}, waitsFor: listening.resolve, work: { at() {}, progress() {} } }
      const run = new LegacyLogAgreement({ paths, ledger, withoutIds: [] }, broker).run()
      runs.push(run)
      await Promise.race([listening.promise, run])
    }
    await assert.doesNotReject(Promise.all(runs))
  })
}
