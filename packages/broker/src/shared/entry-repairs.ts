/** What the broker thread and the core thread exchange about entries that no peer has repaired. */
import type { LedgerCore } from '@ringledger/engine/internal'

export type UnrepairedEntry = LedgerCore['repairs']['unrepaired'][number]

export type Replacement =
  | { readonly kind: 'copy'; readonly bytes: Uint8Array }
  /** A new header, if the checksum chain proves that the body is intact. */
  | { readonly kind: 'header' }
  /** `deletedTopic`: the entry was the deletion of this topic, and remains that. */
  | { readonly kind: 'tombstone'; readonly deletedTopic: string | undefined }

/** Broker thread to core thread, through the main thread. */
export interface ReplaceEntry {
  readonly kind: 'replaceEntry'
  readonly position: number
  readonly replacement: Replacement
}

/** Core thread to broker thread, through the main thread. */
export type RepairReport =
  /** The first ones in the log, whenever they change. */
  | { readonly kind: 'unrepaired'; readonly entries: readonly UnrepairedEntry[] }
  /** A tombstone is in the log, perhaps as the copy from a peer. */
  | { readonly kind: 'tombstone'; readonly position: number }
  /** `rejection` is empty if the replacement is durable. */
  | { readonly kind: 'entryReplaced'; readonly rejection: string }

export function isRepairReport(message: { readonly kind: string }): message is RepairReport {
  const { kind } = message
  return kind === 'unrepaired' || kind === 'tombstone' || kind === 'entryReplaced'
}
