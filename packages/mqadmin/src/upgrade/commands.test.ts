import assert from 'node:assert/strict'
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { layOutMember, writeMember } from '../../../migration/src/rollback/raft-store-fake.ts'
import { mqadminMain } from '../main.ts'
import { progressLine } from './progress.ts'

const directory = mkdtempSync(join(tmpdir(), 'mqadmin-upgrade-'))
after(() => rmSync(directory, { recursive: true }))

async function run(...argv: string[]): Promise<{ code: number; out: string; err: string }> {
  let out = ''
  let err = ''
  const code = await mqadminMain(['upgrade', ...argv], {
    stdout: { write: (text) => (out += text) },
    stderr: { write: (text) => (err += text) },
  })
  return { code, out, err }
}

/** A store without messages, which is enough to test texts and exit codes. */
function emptyStore(name: string): string {
  const root = join(directory, name)
  mkdirSync(join(root, 'commitlog'), { recursive: true })
  writeFileSync(join(root, 'commitlog', '0'.repeat(20)), Buffer.alloc(4096))
  return root
}

test('check writes a report that compare reads', async () => {
  const [first, second] = [emptyStore('a'), emptyStore('b')]
  const reports = [join(directory, 'a.json'), join(directory, 'b.json')] as const
  assert.equal((await run('check', first, '-o', reports[0])).code, 0)
  const checked = await run('check', second, '--json', '-o', reports[1])
  assert.equal(checked.code, 0)
  assert.deepEqual(JSON.parse(checked.out), JSON.parse(readFileSync(reports[1], 'utf8')))
  const compared = await run('compare', ...reports)
  assert.match(compared.out, /the same, byte for byte/)
  assert.equal(compared.code, 0)
})

test('check exits with 3 when no broker may start on the store', async () => {
  const store = emptyStore('killed')
  writeFileSync(join(store, 'abort'), '')
  const { code, out } = await run('check', store)
  assert.equal(code, 3)
  assert.match(out, /^STOP {2}the file "abort" exists/m)
})

test('missing stores, invalid reports and stores given twice are rejected with a reason', async () => {
  const store = emptyStore('c')
  assert.match((await run('check', join(directory, 'none'))).err, /is not a directory/)
  const text = join(directory, 'text')
  writeFileSync(text, 'x')
  assert.match((await run('compare', store, text)).err, /is not a report .* not valid JSON/)
  assert.match((await run('compare', store, store)).err, /given twice/)
  assert.equal((await run('compare', store)).code, 64)
  assert.equal((await run('check')).code, 64)
  assert.match(
    (await run('check', store, '--digest-at', '5,x')).err,
    /'x' is not a whole number of at least 1/,
  )
})

test('a report of another version is rejected', async () => {
  const old = join(directory, 'old.json')
  writeFileSync(old, '{"version":0}')
  assert.match(
    (await run('compare', old, old)).err,
    /its version is 0, but this program reads version 1/,
  )
})

test('progress shows the rate and the time left', () => {
  const line = progressLine('/data/store', 2 ** 30, 4 * 2 ** 30, 1000)
  assert.equal(line, '/data/store  25 %  1.00 of 4.00 GiB  1.00 GiB/s  3 s left')
  assert.match(progressLine('', 2 ** 30, 2 ** 32, 100_000), / 10\.2 MiB\/s /)
})

test('a rollback of a store that is not a group member exits with 3 and the reason', async () => {
  const store = emptyStore('plain-already')
  const target = join(directory, 'rolled-back')
  const rejected = await run('rollback', store, '--to', target)
  assert.equal(rejected.code, 3)
  assert.match(rejected.err, /^STOP {2}there is no dledger-<id>\/data in /m)
  const asJson = await run('rollback', store, '--to', target, '--json')
  assert.match(JSON.parse(asJson.out).refused, /there is no dledger/)
  assert.equal((await run('rollback', store)).code, 64)
  assert.match(
    (await run('rollback', '--help')).out,
    /If the\ncommand was killed, run it again to continue\./,
  )
})

test('a report or a configuration in UTF-16 is rejected with that reason', async () => {
  const store = emptyStore('utf-16')
  const path = join(directory, 'utf-16.txt')
  writeFileSync(path, '\ufeff{}', 'utf16le')
  assert.match((await run('compare', store, path)).err, /is not UTF-8/)
  const { err } = await run('rollback', store, '--to', join(directory, 'wide'), '--config', path)
  assert.match(err, /utf-16.txt:1: the text is not UTF-8/)
})

test('a rollback leaves timer messages behind only on request', async () => {
  const store = emptyStore('with-timers')
  const queue = join(store, 'consumequeue', 'rmq_sys_wheel_timer', '0')
  const units = Buffer.alloc(40)
  units.writeInt32BE(100, 8)
  mkdirSync(queue, { recursive: true })
  writeFileSync(join(queue, '0'.repeat(20)), units)
  const words = ['rollback', store, '--to', join(directory, 'without-timers')]
  const { code, err } = await run(...words)
  assert.equal(code, 3)
  assert.match(err, /has had 1 timer.*still pending.*--drop-timers/s)
  assert.match((await run(...words, '--drop-timers')).err, /there is no dledger/)
})

test('a rollback leaves a history behind only on request', async () => {
  const store = emptyStore('with-history')
  const T = { topicName: 'T', attributes: { 'tiered.retention.time': '90d' } }
  mkdirSync(join(store, 'config'))
  writeFileSync(join(store, 'config', 'topics.json'), JSON.stringify({ topicConfigTable: { T } }))
  const words = ['rollback', store, '--to', join(directory, 'without-history')]
  const { code, err } = await run(...words)
  assert.equal(code, 3)
  assert.match(err, /cannot read the history of 1 topic \(T\).*--drop-history/s)
  assert.match((await run(...words, '--drop-history')).err, /there is no dledger/)
})

test("a rollback is rejected if Apache's broker would skip an open pop", async () => {
  const config = join(directory, 'small.conf')
  writeFileSync(config, 'maxHashSlotNum=10\nmaxIndexNum=100\nmappedFileSizeConsumeQueue=2000\n')
  // The example of docs/reference/files.md: G has popped the offsets 7 and 8 of queue 1 of T.
  const pops = {
    topic: 'rmq_sys_REVIVE_LOG_c',
    properties: new Map([['TAGS', 'pops']]),
    body: Buffer.from('01014701015402ac020903000101070002', 'hex'),
  }
  const rollBackAt = async (offset: number) => {
    const [store, target] = [join(directory, `popped-${offset}`), join(directory, `to-${offset}`)]
    const record = { kind: 'offsets', entries: [['T', 'G', 1, offset]] }
    writeMember(store, layOutMember([pops, { topic: 'T', record }], { segmentBytes: 4096 }))
    const { code, err } = await run('rollback', store, '--to', target, '--config', config)
    assert.equal(existsSync(target), code === 0, err)
    return { code, err }
  }
  assert.equal((await rollBackAt(7)).code, 0)
  const { code, err } = await rollBackAt(8)
  assert.equal(code, 3)
  assert.match(err, /would skip .* 1 consumer group \(G\).*start the replicas/s)
})
