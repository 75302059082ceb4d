import assert from 'node:assert/strict'
import {
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  utimesSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { after, beforeEach, describe, test } from 'node:test'
import { seededRandom } from '@ringledger/base'
import { plainLogFiles } from '@ringledger/plain-log'
import { completeCopy, removeIncoming } from './completion.ts'
import { type CopyState, LegacyLogCopy } from './copy.ts'
import { makePlainStore, type PlainStoreShape } from './plain-store-fake.ts'

const scratch = mkdtempSync(join(tmpdir(), 'ringledger-completion-'))
after(() => rmSync(scratch, { recursive: true }))
const WHOLE: PlainStoreShape = { messages: 80 }

/** storePathCommitLog of a store. Most tests have files only in the first directory. */
function directoriesOf(root: string): string {
  return `${join(root, 'commitlog')},${join(root, 'more')}`
}

function copyAt(root: string): LegacyLogCopy {
  return new LegacyLogCopy({
    root,
    commitLog: directoriesOf(root),
    raftLog: join(root, 'data'),
    notes: [],
  })
}

function filesOf(root: string): Map<string, string> {
  const files = plainLogFiles(directoriesOf(root))
  return new Map(files.map(({ path }) => [basename(path), readFileSync(path).toString('base64')]))
}

describe('a copy gets what it lacks', () => {
  let [whole, own, count] = ['', '', 0]
  let reference: CopyState
  const lines: string[] = []
  let reads = 0

  beforeEach(async () => {
    whole = join(scratch, `whole-${++count}`)
    own = join(scratch, `own-${count}`)
    makePlainStore(whole, WHOLE)
    reference = await copyAt(whole).state([])
    lines.length = 0
    reads = 0
  })

  /**
   * `damage` changes the bytes of a read, or throws as if the peer was lost or the process killed.
   */
  async function complete(corruption: (bytes: Buffer, read: number) => Buffer = (bytes) => bytes) {
    const source = copyAt(whole)
    const state = await copyAt(own).state([reference.report.endOffset])
    await completeCopy({
      directories: directoriesOf(own),
      reference,
      own: state.report,
      read: async (position, sizeBytes) => {
        // Small pieces, as if the files were long.
        const piece = Math.min(sizeBytes, 1000)
        const fields = {
          position,
          sizeBytes: piece,
          digestAt: [],
          id: 1,
          question: 'read',
        } as const
        const ask = { type: 'oldLogAsk', from: 'n1', to: 'n0', term: 0, ...fields } as const
        return corruption(await source.respond(ask), reads++)
      },
      onProgress: () => {},
      log: (_level, line) => lines.push(line),
    })
  }

  for (const [title, shape] of [
    ['an empty one', { messages: 0 }],
    ['one that lacks the end', { messages: 31 }],
    ['one without a file in the middle', { messages: 80, withoutFile: 1 }],
    ['one without the first file', { messages: 80, withoutFile: 0 }],
  ] as const) {
    test(`${title} becomes equal`, async () => {
      makePlainStore(own, shape)
      await complete()
      assert.deepEqual(filesOf(own), filesOf(whole))
      removeIncoming(directoriesOf(own))
      assert.deepEqual(readdirSync(join(own, 'commitlog')), readdirSync(join(whole, 'commitlog')))
    })
  }

  test('a log in two directories is completed, and its files stay where they are', async () => {
    makePlainStore(own, { messages: 31 })
    const newest = [...filesOf(own).keys()].at(-1)!
    for (const root of [own, whole]) {
      mkdirSync(join(root, 'more'))
      renameSync(join(root, 'commitlog', newest), join(root, 'more', newest))
    }
    reference = await copyAt(whole).state([])
    await complete()
    removeIncoming(directoriesOf(own))
    assert.deepEqual(filesOf(own), filesOf(whole))
    assert.deepEqual(readdirSync(join(own, 'more')), [newest])
  })

  test('interrupted at any moment, it continues there and comes to the same end', async () => {
    const random = seededRandom(6)
    makePlainStore(own, { messages: 31 })
    let rounds = 0
    let got = 0
    for (let done = false; !done; rounds++) {
      const lastRead = Math.floor(random() * 6)
      const from = reads
      try {
        await complete((bytes, read) => {
          if (read - from > lastRead) throw new Error('the process ends here')
          got += bytes.length
          // A process that is killed may have written only a part.
          return read - from === lastRead ? bytes.subarray(0, Math.floor(random() * 1000)) : bytes
        })
        done = true
      } catch (error) {
        assert.match((error as Error).message, /the process ends here/)
      }
    }
    assert.ok(rounds > 3)
    assert.deepEqual(filesOf(own), filesOf(whole))
    const lacked = [...filesOf(whole)].length * 4096
    assert.ok(got < lacked + rounds * 1000, `${got} bytes in ${rounds} rounds: it began again`)
  })

  test('files keep the time of their last change, by which retention decides', async () => {
    const [first = ''] = readdirSync(join(whole, 'commitlog'))
    utimesSync(join(whole, 'commitlog', first), 1_000_000, 1_000_000)
    reference = await copyAt(whole).state([])
    makePlainStore(own, { messages: 0 })
    await complete()
    assert.equal(statSync(join(own, 'commitlog', first)).mtimeMs, 1_000_000_000)
  })

  test('a byte that changed in transit is noticed, and the file is fetched again', async () => {
    makePlainStore(own, { messages: 0 })
    await complete((bytes, read) => {
      if (read === 2) bytes[500]! ^= 1
      return bytes
    })
    assert.match(lines.join('\n'), /digest mismatch in .*; fetching it again/)
    assert.deepEqual(filesOf(own), filesOf(whole))
  })

  test('a file that never has the right digest does not join the log, and the old one stays', async () => {
    makePlainStore(own, { messages: 31 })
    const before = filesOf(own)
    await assert.rejects(
      complete((bytes) => {
        bytes[0]! ^= 1
        return bytes
      }),
      { code: 'CORRUPT', message: /digest mismatch in 3 transfers: nothing was changed/ },
    )
    assert.deepEqual(filesOf(own), before)
  })
})
