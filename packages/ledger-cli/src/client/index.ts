/** The client for a Raft group of `ledger server` processes. */
export {
  type MemberAddress,
  parseClients,
} from '../peers.ts'
export {
  ClientError,
  LedgerClient,
  type LedgerClientOptions,
  type MemberReport,
} from './ledger-client.ts'
