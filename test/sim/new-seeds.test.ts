import assert from 'node:assert/strict'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { loadWorld } from './broker/loader.ts'
import { FAMILIES } from './families.ts'
import { SeedPositions } from './seed-positions.ts'

const { defaultFeaturesOf } = await loadWorld('')
const FEATURE_OF = { cluster: 'groups', history: 'tiered' }
const POSITIONS = [0, 1, 24_999, 25_000, 49_999, 50_000, 99_999, 100_000, 200_000, 1_000_000]

function newPath(context) {
  const directory = mkdtempSync(join(tmpdir(), 'seeds-'))
  context.after(() => rmSync(directory, { recursive: true }))
  return join(directory, 'positions.json')
}

test('each family has seeds of its own, with the features that its name says', () => {
  const seen = new Set()
  for (const { name, seedAt } of FAMILIES.filter(({ script }) => script === 'sim:broker')) {
    for (const seed of POSITIONS.map(seedAt).filter((one) => one !== undefined)) {
      const features = defaultFeaturesOf(seed)
      const words = name.split('-').filter((word) => word !== 'broker' && word !== 'mixed')
      for (const word of words) assert.ok(features.includes(FEATURE_OF[word] ?? word), name)
      assert.ok(!seen.has(seed), `${seed} comes twice`)
      seen.add(seed)
    }
  }
  assert.equal(new Set(FAMILIES.map(({ name }) => name)).size, FAMILIES.length)
})

test('a run repeats the seeds that have not passed, and then continues after the last', (context) => {
  const path = newPath(context)
  const [log, broker] = FAMILIES
  const first = new SeedPositions(path)
  const [passed, failed, last] = [first.take(log), first.take(log), first.take(log)]
  for (const seed of [passed, last]) first.passed(log, seed)

  const second = new SeedPositions(path)
  assert.deepEqual([second.take(log), second.take(log)], [failed, last + 1])
  assert.equal(second.take(broker), broker.seedAt(0))
  for (const seed of [failed, last + 1]) second.passed(log, seed)
  assert.equal(new SeedPositions(path).take(log), last + 2)
})

test('a file that has no positions is named, and not overwritten', (context) => {
  const path = newPath(context)
  for (const text of ['<<<<<<< HEAD', '{}', '{"taken":{"log":"5"},"open":{}}']) {
    writeFileSync(path, text)
    assert.throws(() => new SeedPositions(path), /positions\.json has no seed positions: /)
  }
})
