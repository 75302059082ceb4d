/**
 * Writes the stores of two data replicas and a witness with the release in a checkout:
 *
 *     node write-witness.ts <checkout> witness-<commit>.tar.gz
 *
 * The witness n2 is added to a running group, so that the membership is stored. n1 stops before the
 * 100 entries are written, which only n0 and the witness have.
 */
import { execFileSync } from 'node:child_process'
import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'

const [checkout, archive] = process.argv.slice(2) as [string, string]
const { openLedger } = await import(resolve(checkout, 'packages/engine/src/index.ts'))
using root = mkdtempDisposableSync(join(tmpdir(), 'ringledger-sample-'))
const member = (n: number) => {
  return { id: `n${n}`, host: '127.0.0.1', port: 19_410 + n, ...(n === 2 && { witness: true }) }
}
const open = (n: number) =>
  openLedger({
    directory: root.path,
    selfId: `n${n}`,
    members: [member(n)],
    joins: n > 0,
    segmentBytes: 64 * 1024,
    maxEntryBytes: 4096,
    minimumFreeBytes: 1,
    electionTimeoutMs: 10_000,
  })

const first = await open(0)
const [second, witness] = await Promise.all([open(1), open(2)])
for (const n of [1, 2]) await first.addMember(member(n))
await second.catchUp()
await second.close()
for (let n = 0; n < 100; n++) await first.append(Buffer.from(`entry ${n}`.padEnd(1000, '.')))
await witness.close()
await first.close()
const anonymous = ['--owner=0', '--group=0', '--numeric-owner', '--exclude=ringledger-ballast']
execFileSync('tar', ['czSf', resolve(archive), ...anonymous, '-C', root.path, '.'])
