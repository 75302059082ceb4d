/**
 * Runs a rollback, an adoption or the recovery of a plain store as a process that a test can kill.
 * Arguments: what to do, from where, to where.
 */
import { join } from 'node:path'
import {
  PlainStoreBuilder,
  type PlainStoreBuilderOptions,
} from '../../packages/broker/src/offline.ts'
import { adoptLog, rollbackStore } from '../../packages/migration/src/index.ts'
import { JoinedLog, migrateLegacyLog, PlainLogReader } from '../../packages/plain-log/src/index.ts'
import { BrokerStore } from '../../packages/store/src/store/broker-store.ts'
import { emptyArena, SAMPLE_SIZES } from '../../packages/store/src/store/sample-store.ts'

const SIZES = { consumeQueueFileBytes: 2000, indexSlots: 100, indexEntries: 400 }
const SAVE_EVERY_BYTES = 64 * 1024
/**
 * Entries that are dispatched between two rounds of writing back, so that a small store has many
 * rounds.
 */
const DUTY_ENTRIES = 16
const [what, from = '', to = ''] = process.argv.slice(2)

/**
 * Does the same as the first start of a broker, until its orderly end. `segmentBytes` is the file
 * size of the sample.
 */
function recover(root: string, segmentBytes: number): void {
  const config = { rootDirectory: root, selfId: 'n0', segmentBytes }
  const old = migrateLegacyLog(join(root, 'commitlog'), config, () => {})
  const plain = new PlainLogReader(old.files, old.raftFirstPosition)
  const store = BrokerStore.open(
    {
      rootDirectory: root,
      arena: emptyArena(old.raftFirstPosition),
      files: new JoinedLog(plain),
      logFirstPosition: plain.firstPosition,
      logEndPosition: old.raftFirstPosition,
      ...SAMPLE_SIZES,
      intervals: { flushMs: 0, syncMs: 0 },
    },
    { onMessage() {}, onRecord() {}, onReplaced() {} },
  )
  let nowMs = Date.now()
  while (store.duty(DUTY_ENTRIES)) while (store.tick(++nowMs, true));
  store.close()
}

switch (what) {
  case 'rollback':
    await rollbackStore({
      root: from,
      target: to,
      openBuilder: (request) =>
        new PlainStoreBuilder({ ...request, ...SIZES } as PlainStoreBuilderOptions),
      saveEveryBytes: SAVE_EVERY_BYTES,
    })
    break
  case 'adopt':
    await adoptLog({ root: to, from })
    break
  case 'recover':
    recover(from, Number(to))
    break
  default:
    throw new Error(`${what} is nothing that can be done`)
}
