import assert from 'node:assert/strict'
import {
  chmodSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import * as fc from 'fast-check'
import { mqadminMain } from '../main.ts'
import { unifiedDiff, withBrokerGroup } from './broker-conf-edit.ts'

const directory = mkdtempSync(join(tmpdir(), 'mqadmin-apply-'))
after(() => rmSync(directory, { recursive: true }))
const PEERS = 'n0-10.0.0.1:40911;n1-10.0.0.2:40911;n2-10.0.0.3:40911'
const MASTER = `# The master of group a
brokerClusterName=DefaultCluster
brokerName=broker-a
brokerId=0
brokerIP1=10.0.0.1
allowAnonymous=true
namesrvAddr=10.0.0.9:9876
storePathRootDir=/data/store
brokerRole=SYNC_MASTER
flushDiskType=SYNC_FLUSH
`
const KEYS = { group: 'broker-a', peers: PEERS, self: 'n0' }
let count = 0

const edited = (text) => withBrokerGroup(Buffer.from(text), KEYS).toString()

function file(text: string | Buffer): string {
  const path = join(directory, `broker-${++count}.conf`)
  writeFileSync(path, text)
  return path
}

async function apply(
  path: string,
  ...argv: string[]
): Promise<{ code: number; out: string; err: string }> {
  let out = ''
  let err = ''
  const code = await mqadminMain(['upgrade', 'apply', path, ...argv], {
    stdout: { write: (text) => (out += text) },
    stderr: { write: (text) => (err += text) },
  })
  return { code, out, err }
}

const GBK = Buffer.from([0x23, 0xd6, 0xd0, 0xce, 0xc4, 0x0a])

const GROUP = ['--group', 'broker-a', '--peers', PEERS, '--self', 'n0']

test('apply shows the difference, and writes nothing without --write', async () => {
  const path = file(MASTER)
  const { code, out } = await apply(path, ...GROUP)
  assert.equal(code, 0)
  assert.match(out, /^-brokerRole=SYNC_MASTER$/m)
  assert.match(out, /^-brokerId=0$/m)
  assert.match(out, /^\+enableDLegerCommitLog=true$/m)
  assert.match(out, /\n\nNothing was written; add --write to change the file\.\n$/)
  assert.equal(readFileSync(path, 'utf8'), MASTER)
})

test('apply rejects a broker without users that does not allow anonymous clients', async () => {
  const { code, err } = await apply(file(MASTER.replace('allowAnonymous=true\n', '')), ...GROUP)
  assert.equal(code, 3)
  assert.match(err, /authenticationEnabled=true.*allowAnonymous=true/s)
})

test('apply names the witness, and rejects one that is no peer or leaves one copy', async () => {
  const withWitness = (ids) => apply(file(MASTER), ...GROUP, '--witness', ids)
  assert.match((await withWitness('n2')).out, /^\+dLegerWitnesses=n2$/m)
  assert.match((await withWitness('n7')).err, /n7 is not in dLegerPeers/)
  assert.match((await withWitness('n1;n2')).err, /no second copy/)
})

test('apply --write keeps the mode and other lines of the file, and a copy of the old file', async () => {
  const path = file(MASTER)
  chmodSync(path, 0o600)
  const { code, out } = await apply(path, ...GROUP, '--write', '--json')
  assert.equal(code, 0)
  const { backup, written } = JSON.parse(out)
  assert.ok(written)
  assert.equal(readFileSync(backup, 'utf8'), MASTER)
  assert.equal(statSync(path).mode & 0o777, 0o600)
  const expected = `${MASTER.replace(/^broker(?:Id|Role)=.*\n/gm, '')}
# Replica of a DLedger broker group (mqadmin upgrade apply)
enableDLegerCommitLog=true
dLegerGroup=broker-a
dLegerPeers=${PEERS}
dLegerSelfId=n0
cleanFileForciblyEnable=false
`
  assert.equal(readFileSync(path, 'utf8'), expected)
  const again = await apply(path, ...GROUP, '--write')
  assert.match(again.out, /already has these settings\.\n$/)
  assert.equal(readdirSync(directory).filter((name) => name.includes(`-${count}.conf`)).length, 2)
})

test('apply replaces the settings that lose messages, unless an option keeps them, and says which', async () => {
  const unset = MASTER.replace('flushDiskType=SYNC_FLUSH\n', '')
  const apaches = `${unset}flushDiskType = ASYNC_FLUSH\ncleanFileForciblyEnable=true\n`
  const sets = [/sets flushDiskType=SYNC_FLUSH/, /sets cleanFileForciblyEnable=false/]
  const keeps = [/flushDiskType=ASYNC_FLUSH is kept/, /cleanFileForciblyEnable=true is kept/]
  const both = ['--keep-flush', '--keep-retention']
  const check = async (text, options, values, notes) => {
    const path = file(text)
    const { code, out } = await apply(path, ...GROUP, '--write', '--json', ...options)
    const written = /(?<=^(?:flushDiskType|cleanFileForciblyEnable) ?= ?)\w+/gm
    assert.deepEqual([code, readFileSync(path, 'utf8').match(written)], [0, values])
    const said = JSON.parse(out).warnings.filter((one) => /migration sets|is kept/.test(one))
    assert.equal(said.length, notes.length)
    for (const [at, note] of notes.entries()) assert.match(said[at], note)
  }
  for (const text of [unset, apaches]) {
    await check(text, [], ['SYNC_FLUSH', 'false'], sets)
    await check(text, ['--keep-flush'], ['ASYNC_FLUSH', 'false'], [keeps[0], sets[1]])
    await check(text, ['--keep-retention'], ['SYNC_FLUSH', 'true'], [sets[0], keeps[1]])
    await check(text, both, ['ASYNC_FLUSH', 'true'], keeps)
  }
  await check(`${MASTER}cleanFileForciblyEnable=False\n`, both, ['SYNC_FLUSH', 'False'], [])
})

test('settings with which a broker cannot start are rejected by name, and nothing is written', async () => {
  const rejected = async (text: string, pattern: RegExp): Promise<void> => {
    const path = file(text)
    const { code, err } = await apply(path, ...GROUP, '--write')
    assert.equal(code, 3, err)
    assert.match(err, pattern)
    assert.equal(readFileSync(path, 'utf8'), text)
  }
  await rejected(
    `${MASTER}listenPort=40911\n`,
    /STOP .*listenPort=40911 is also the DLedger port of n0/,
  )
  await rejected(`${MASTER}listenPort=40913\n`, /STOP .*port 40911 of n0 is listenPort - 2/)
  await rejected(`${MASTER}flushDiskTyp=SYNC_FLUSH\n`, /STOP .*:11: .*flushDiskTyp/)
})

test('a broker in controller mode becomes a member without a controller', () => {
  const text = edited('a=1\nenableControllerMode=true\ncontrollerAddr=10.0.0.9:9878\n')
  assert.deepEqual(text.split('\n').slice(0, 4), [
    'a=1',
    '',
    '# Replica of a DLedger broker group (mqadmin upgrade apply)',
    'enableDLegerCommitLog=true',
  ])
})

test('invalid members cause exit code 64 and the reason', async () => {
  const path = file(MASTER)
  for (const [peers, self, pattern] of [
    [PEERS, 'n3', /option --self: n3 is not one of the peers \(n0, n1, n2\)/],
    ['n0-10.0.0.1', 'n0', /is not host:port/],
    ['n0-10.0.0.1:1;n0-10.0.0.2:1', 'n0', /is listed twice/],
    ['n0-10.0.0.1:1;n1-10.0.0.1:1', 'n0', /same address/],
  ] as const) {
    const { code, err } = await apply(path, '--group', 'g', '--peers', peers, '--self', self)
    assert.deepEqual([code, pattern.test(err)], [64, true], err)
  }
  assert.equal((await apply(join(directory, 'none'), ...GROUP)).code, 1)
})

test('an existing key is changed where it is, also when it is given twice or over two lines', () => {
  const text =
    'dLegerSelfId=n7\r\n# x\r\ndLegerPeers=n7-a:1;\\\r\n  n8-b:2\r\ndLegerSelfId = n8\r\n'
  const changed = edited(text)
  assert.deepEqual(changed.split('\r\n').slice(0, 3), [
    '# x',
    `dLegerPeers=${PEERS}`,
    'dLegerSelfId=n0',
  ])
  assert.equal(edited(changed), changed)
})

test('applying a difference to the first text gives the second', async () => {
  const line = fc.constantFrom('a', 'b', 'c', '')
  const lines = fc.array(line, { maxLength: 30 })
  await fc.assert(
    fc.property(lines, lines, (before, after) => {
      const texts = [before, after].map((text) => text.map((one) => `${one}\n`).join(''))
      const diff = unifiedDiff(texts[0]!, texts[1]!, 'x', 'y')
      assert.deepEqual(patched(before, diff), after)
    }),
  )
})

/** Applies a difference by its line numbers, as `patch` does. */
function patched(before: readonly string[], diff: string): string[] {
  if (diff === '') return [...before]
  const result: string[] = []
  let at = 0
  for (const text of diff.split('\n').slice(2)) {
    const title = /^@@ -(\d+),(\d+) \+\d+,\d+ @@$/.exec(text)
    if (title !== null) {
      const start = Number(title[1]) - (title[2] === '0' ? 0 : 1)
      while (at < start) result.push(before[at++]!)
    } else if (text[0] === '+') result.push(text.slice(1))
    else {
      assert.equal(before[at++], text.slice(1))
      if (text[0] === ' ') result.push(text.slice(1))
    }
  }
  return [...result, ...before.slice(at)]
}

test('a byte order mark stays, also when the first line is removed or changed', () => {
  assert.match(edited('\ufeffbrokerId=0\na=1\n'), /^\ufeffa=1\n/)
  assert.match(edited('\ufeffdLegerSelfId=n7\n'), /^\ufeffdLegerSelfId=n0\n/)
})

test('a file in UTF-16 is rejected, and not changed', async () => {
  const bytes = Buffer.from(`\ufeff${MASTER}`, 'utf16le')
  const path = file(bytes)
  const { code, out, err } = await apply(path, ...GROUP, '--write')
  assert.notEqual(code, 0)
  assert.match(out + err, /:1: the text is not UTF-8/)
  assert.deepEqual(readFileSync(path), bytes)
})

test('a comment in another encoding is kept byte for byte', async () => {
  const path = file(Buffer.concat([GBK, Buffer.from(MASTER)]))
  const { code, err } = await apply(path, ...GROUP, '--write')
  assert.equal(code, 0, err)
  assert.deepEqual(readFileSync(path).subarray(0, GBK.length), GBK)
})
