/**
 * Writes a sample of stores with the release in a checkout:
 *
 *     node write-store.ts <checkout> store-<commit>.tar.gz
 *
 * A group grows from n0 to three replicas and shrinks again. `follower` is the store of n1 while
 * there were three, and `alone` that of n0 at the end.
 */
import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'

const [checkout, archive] = process.argv.slice(2) as [string, string]
const { openLedger } = await import(resolve(checkout, 'packages/engine/src/index.ts'))
const root = mkdtempSync(join(tmpdir(), 'ringledger-sample-'))
const member = (n: number) => ({ id: `n${n}`, host: '127.0.0.1', port: 19_410 + n })
const open = (n: number, name: string) =>
  openLedger({
    directory: join(root, name),
    selfId: `n${n}`,
    members: [member(n)],
    joins: n > 0,
    segmentBytes: 64 * 1024,
    maxEntryBytes: 4096,
    minimumFreeBytes: 1,
    electionTimeoutMs: 10_000,
  })

const first = await open(0, 'alone')
const [second, third] = await Promise.all([open(1, 'n1'), open(2, 'n2')])
for (const n of [1, 2]) await first.addMember(member(n))
for (let n = 0; n < 100; n++) await first.append(Buffer.from(`entry ${n}`.padEnd(1000, '.')))
await second.catchUp()
await second.close()
execFileSync('cp', ['-r', '--sparse=always', join(root, 'n1'), join(root, 'follower')])
for (const id of ['n1', 'n2']) await first.removeMember(id)
await Promise.all([third.close(), first.close()])
const anonymous = ['--owner=0', '--group=0', '--numeric-owner']
execFileSync('tar', ['czSf', resolve(archive), ...anonymous, '-C', root, 'follower', 'alone'])
rmSync(root, { recursive: true })
