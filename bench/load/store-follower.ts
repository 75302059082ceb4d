/** A process with a follower of a plain log and one of the key-value store. Takes their options. */
import { openLedger } from '@ringledger/engine'
import { openStore } from '../../examples/key-value-store.ts'

const [plain, store] = process.argv.slice(2).map((text) => JSON.parse(text))
process.once('disconnect', () => process.exit())
await Promise.all([openLedger(plain), openStore(store)])
