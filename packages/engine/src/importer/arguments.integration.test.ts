import assert from 'node:assert/strict'
import { channel, tracingChannel } from 'node:diagnostics_channel'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { openLedger } from './open-ledger.ts'
import { withOptionNames } from './option-names.ts'

function optionsOf(t: TestContext) {
  const directory = mkdtempSync(join(tmpdir(), 'ringledger-arguments-'))
  t.after(() => rmSync(directory, { recursive: true, force: true }))
  return { directory, minimumFreeBytes: 1 }
}

test('a wrong option is rejected by its name', async (t) => {
  const good = optionsOf(t)
  const wrong: [unknown, RegExp][] = [
    [undefined, /^openLedger takes an object such as .*, not undefined$/],
    ['data', /^openLedger takes an object .*, not a string$/],
    [{}, /^directory is missing/],
    [{ ...good, group: 5 }, /^group must be a string, not a number$/],
    [{ ...good, members: {} }, /^members must be an array, not an Object$/],
    [{ ...good, members: ['n0'] }, /^each of the members must be like/],
    [{ ...good, segmentBytes: '64' }, /^segmentBytes must be a number, not a string$/],
    [{ ...good, log: console }, /^log must be a function, not an? /],
  ]
  for (const [options, message] of wrong) {
    await assert.rejects(openLedger(options as never), { code: 'BAD_CONFIG', message })
  }
})

test('an unknown option is named in a warning, and the ledger opens', async (t) => {
  const warned = new Promise<Error>((resolve) => process.once('warning', resolve))
  await using ledger = await openLedger({ ...optionsOf(t), segmentSize: 5 } as never)
  const warning = (await warned) as Error & { code: string }
  assert.equal(warning.code, 'RINGLEDGER_UNKNOWN_OPTION')
  assert.match(warning.message, /"segmentSize" is unknown.* segmentBytes/)
  assert.equal(ledger.status().role, 'leader')
})

test('an unknown option of a call is named in one warning', async () => {
  await using ledger = await openLedger({ directory: ':memory:' })
  const warnings: string[] = []
  const listen = (warning: Error): unknown => warnings.push(warning.message)
  process.on('warning', listen)
  for (let time = 0; time < 3; time++) {
    await ledger.append(Buffer.from('a'), { expectedIndex: 5 } as never)
    for await (const _ of ledger.read({ index: 0 }, { until: 5 } as never));
  }
  await new Promise(setImmediate)
  process.off('warning', listen)
  assert.equal(warnings.length, 2)
  assert.match(warnings.join('\n'), /^append: .*"expectedIndex".*\nread: .*"until"/)
})

test('wrong arguments of the calls are rejected by name, and nothing is written', async (t) => {
  await using ledger = await openLedger(optionsOf(t))
  const bad = (message: string | RegExp) => ({ code: 'BAD_REQUEST', message })
  const hint = 'use Buffer.from(text), or open with valueEncoding'
  const body = (name: string) =>
    bad(`${name} must be a Buffer or another Uint8Array, not a string: ${hint}`)
  await assert.rejects(ledger.append('text' as never), { ...body('body'), mayCommit: false })
  const mixed = [Buffer.from('a'), 'b'] as never
  await assert.rejects(ledger.appendBatch(mixed), body('bodies[1]'))
  await assert.rejects(ledger.append(Buffer.from('a'), { signal: 5 } as never), bad(/^signal must/))
  const read = (from: unknown, options?: object) =>
    ledger
      .read(from as never, options)
      [Symbol.asyncIterator]()
      .next()
  await assert.rejects(read(undefined), bad(/^from must be \{ index \} or \{ position \}/))
  await assert.rejects(read({ index: 0 }, { untilIndex: Number.NaN }), bad(/^untilIndex must/))
  assert.throws(() => ledger.subscribe({ onRole: 5 } as never), bad(/^onRole must be a function/))
  assert.equal((await ledger.append(Buffer.from('b'))).index, 1)
})

test('errors and log lines name the options of the engine', async (t) => {
  const options = { ...optionsOf(t), segmentBytes: 64 * 1024 }
  await (await openLedger(options)).close()
  await assert.rejects(openLedger({ ...options, segmentBytes: 128 * 1024 }), (error: Error) => {
    assert.match(error.message, /segmentBytes is 131072/)
    assert.doesNotMatch(error.message, /mappedFile/)
    return true
  })
  assert.equal(withOptionNames('check dLegerPeers and x'), 'check members and x')
})

test('the log reports elections, and channels report appends, commits and roles', async (t) => {
  const appended: string[] = []
  const committed = Promise.withResolvers<void>()
  const leading = Promise.withResolvers<void>()
  // Roles and responses reach this thread on different paths, so either may come first.
  const onRole = (message: unknown) => {
    if ((message as { role: string }).role === 'leader') leading.resolve()
  }
  const onCommit = () => committed.resolve()
  const appends = {
    start: (trace: { sizeBytes: number }) => appended.push(`start ${trace.sizeBytes}`),
    asyncEnd: () => appended.push('end'),
  }
  channel('ringledger:role').subscribe(onRole)
  channel('ringledger:commit').subscribe(onCommit)
  tracingChannel('ringledger:append').subscribe(appends as never)
  t.after(() => {
    channel('ringledger:role').unsubscribe(onRole)
    channel('ringledger:commit').unsubscribe(onCommit)
    tracingChannel('ringledger:append').unsubscribe(appends as never)
  })
  const lines: string[] = []
  await using ledger = await openLedger({ ...optionsOf(t), log: (_, line) => lines.push(line) })
  await ledger.append(Buffer.from('abc'))
  await Promise.all([committed.promise, leading.promise])
  assert.ok(
    lines.some((line) => /^n0 is the leader of term \d+: /.test(line)),
    lines.join('\n'),
  )
  assert.deepEqual(appended, ['start 3', 'end'])
})
