/** A replica that also serves clients over the network, and offline verification of a store. */
export { type MemberAddress, parsePeers } from '../peers.ts'
export { findStore, type StoreDirectory } from '../store/store-directory.ts'
export { type StoreDamage, type StoreReport, verifyStore } from '../store/verify-store.ts'
export {
  type LedgerServerOptions,
  type RunningLedgerServer,
  startLedgerServer,
} from './ledger-server.ts'
