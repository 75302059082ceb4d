/** Reads the messages that the key index has for a unique key. */
import { decodeMessage, PropertyName, type StoredMessage } from '@ringledger/protocol'
import type { IndexedMessage } from './message-reader.ts'

/** A producer resends a message when the response is lost. */
const MAX_SAME_KEY = 64

interface KeyLookup {
  findByKey(topic: string, key: string, maxCount: number, beginMs?: number): IndexedMessage[]
}

/**
 * Messages of a topic with this key in `property`, the newest first, read one by one. A corrupt one
 * is never taken for absent. @throws CorruptLogError
 */
export function* messagesWithKey(
  context: { readonly store: KeyLookup },
  topic: string,
  key: string,
  property: string = PropertyName.UNIQ_KEY,
  sinceMs = 0,
  maxCount: number = MAX_SAME_KEY,
): Generator<StoredMessage, undefined> {
  for (const found of context.store.findByKey(topic, key, maxCount, sinceMs)) {
    const bytes = found.read()
    if (bytes === undefined) continue
    const message = decodeMessage(bytes, 0)
    // The index stores only hashes.
    const isMeant = message.topic === topic && message.properties.get(property) === key
    if (isMeant) yield message
  }
}
