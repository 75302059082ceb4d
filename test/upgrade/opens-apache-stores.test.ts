/**
 * Stores that Apache's real brokers have just written, of all the kinds that operators have, are
 * opened here. Every message is served byte for byte, and every consumer group continues where it
 * was.
 */
import assert from 'node:assert/strict'
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { before, describe, test } from 'node:test'
import { useDriver } from '../harness/client-test.ts'
import { useCluster } from '../harness/cluster.ts'
import { javaClient } from '../harness/tools.ts'
import { missingTools } from '../support/external-tools.ts'
import { APACHE_VERSIONS } from './apache-broker.ts'
import { type ApacheStore, copyStore, dumpOf, makeStores } from './apache-stores.ts'
import {
  assertAllFound,
  assertFoundByTime,
  assertSameContent,
  ContentReader,
} from './broker-content.ts'
import {
  assertHasFeatures,
  comparable,
  comparableDump,
  comparableOffsets,
  type StoreName,
} from './features.ts'
import { SMALL_FILES } from './node-settings.ts'
import { assertConsumptionResumes } from './resumed-consumption.ts'
import { DELAYS } from './workload.ts'

const skip = missingTools('java', 'mvn')
const STORES: readonly (readonly [StoreName, string])[] = [
  ['plain', 'a plain store'],
  ['killed', 'a plain store of a killed broker'],
  ['upgraded', 'a store that Apache took to DLedger mode'],
  ['dledger', 'a DLedger store of a killed broker'],
]
const NODE = 'n0'
/** Every so many messages of a queue are looked up through the real client. */
const LOOKED_UP_EVERY = 10
/** The longest time for a command of a client. */
const LIMIT_MS = 480_000

for (const version of APACHE_VERSIONS) {
  describe(`written by Apache's ${version}`, { skip }, () => {
    const cluster = useCluster({
      nodes: 1,
      settings: { ...SMALL_FILES, messageDelayLevel: DELAYS },
      later: [NODE],
    })
    let stores: ReadonlyMap<StoreName, ApacheStore> = new Map()

    const same = useDriver(cluster, (home) => javaClient(version, home), LIMIT_MS)
    const newest =
      version === '5.4.0' ? same : useDriver(cluster, (home) => javaClient('5.4.0', home), LIMIT_MS)

    before(async () => {
      stores = await makeStores(cluster(), NODE, version, same())
    })

    for (const [name, what] of STORES) {
      test(`${what} is served whole, and groups continue`, async () => {
        const store = stores.get(name)
        assert.ok(store)
        const directory = cluster().storeOf(NODE)
        await cluster().kill(NODE, 'SIGKILL')
        rmSync(directory, { recursive: true, force: true })
        copyStore(store.directory, directory)
        await cluster().restart(NODE)
        const address = cluster().addressOf(NODE)
        const consumerOffsets = comparableOffsets(store.consumerOffsets)
        await ContentReader.at(address, async (reader) => {
          const content = await reader.content()
          assertSameContent(comparable(store.content, content, name), store.content)
          assertHasFeatures(content, version, name)
          assert.deepEqual(comparableOffsets(await reader.consumerOffsets()), consumerOffsets)
          await assertAllFound(reader, store.content)
          await assertFoundByTime(reader, store.content)
        })
        const file = join(cluster().directory, `${name}.dump`)
        const dump = await dumpOf(same(), store.content, file, LOOKED_UP_EVERY)
        assert.deepEqual(comparableDump(store.dump, dump), store.dump)
        for (const one of store.written)
          await assertConsumptionResumes(newest(), one, store.content)
      })
    }
  })
}
