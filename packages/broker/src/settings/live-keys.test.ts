import assert from 'node:assert/strict'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { brokerSchema } from '@ringledger/settings'

/** The broker thread, which makes the change. Every other one has a copy of the settings. */
const ITS_ROOMS = /^(?:service|settings)\//
/** What the log gets when it is opened. */
const OF_THE_LOG = /^settings\/(?:plain-log|ledger)-settings/
/** They compare the settings of the start with those of Apache's master, or advise on them. */
const OF_THE_OLD_MASTER =
  /migration\/src\/(?:live\/inspection|live\/old-tables|safe-settings|settings)\.ts$/

test('only the broker thread reads settings that may change while it runs', () => {
  const root = join(import.meta.dirname, '..')
  const list = (folder) =>
    readdirSync(join(root, folder), { recursive: true }).map((path) => join(folder, path))
  const others = [...list('.'), ...list('../../migration/src')].filter((path) => {
    const isSource = path.endsWith('.ts') && !/(?:\.test|-fake)\.ts$/.test(path)
    if (OF_THE_OLD_MASTER.test(path)) return false
    return isSource && (OF_THE_LOG.test(path) || !ITS_ROOMS.test(path))
  })
  const live = Object.keys(brokerSchema).filter((key) => brokerSchema[key].isLive)
  const reads = new RegExp(`\\b(?:${live.join('|')})\\b`)
  const found = others.filter((path) => reads.test(readFileSync(join(root, path), 'utf8')))
  assert.ok(others.length > 50)
  assert.deepEqual(found, [])
})
