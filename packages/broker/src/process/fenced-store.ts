/** What an operator does with the store of a fenced replica: export its messages, and empty it. */

import {
  type Disk,
  emptyFencedStore,
  entriesAfterFork,
  mayEmptyStore,
  NodeDisk,
} from '@ringledger/io'
import {
  decodeMessage,
  isTombstone,
  PropertyName,
  type StoredMessage,
  SYSTEM_TOPIC_PREFIX,
  SystemTopic,
} from '@ringledger/protocol'
import { isPlain, isWitness, type NodeSettings } from '@ringledger/settings'
import { ledgerSettingsOf } from '../settings/ledger-settings.ts'
import { restoreTargetOf, storeOf } from './disaster-recovery.ts'

/**
 * The messages that the successor lacks, without the broker's own records. A body is valid until
 * the next message is read. `onGap` is called if retention has deleted the first of them.
 * @throws LedgerError BAD_REQUEST unless the store is fenced; BAD_CONFIG, CORRUPT
 */
export function* messagesAfterFork(
  settings: NodeSettings,
  disk: Disk = new NodeDisk(),
  onGap?: () => void,
): Generator<StoredMessage> {
  for (const body of entriesAfterFork(storeOf(settings), disk, onGap)) {
    const message = decodeMessage(body, 0)
    if (!isRecord(message) && !isTombstone(body, 0, body.length)) yield message
  }
}

function isRecord({ topic, properties }: StoredMessage): boolean {
  if (topic === SystemTopic.TRANS_OP_HALF) return true
  const target = topic === SystemTopic.TIMER ? properties.get(PropertyName.REAL_TOPIC) : topic
  return (target ?? topic).startsWith(SYSTEM_TOPIC_PREFIX)
}

/** Whether `emptyFencedBroker` has something to delete. */
export function hasFencedStore(settings: NodeSettings): boolean {
  return !isPlain(settings) && mayEmptyStore(ledgerSettingsOf(settings).store)
}

/** @throws LedgerError BAD_REQUEST, BAD_CONFIG, IN_USE, DISK_FAILED */
export async function emptyFencedBroker(settings: NodeSettings): Promise<void> {
  const broker = isWitness(settings) ? undefined : restoreTargetOf(settings).broker
  await emptyFencedStore(ledgerSettingsOf(settings).store, broker)
}
