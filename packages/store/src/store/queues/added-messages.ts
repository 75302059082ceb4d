/**
 * Counts the messages that dispatch added to a topic since statistics last collected them. Only
 * topics with new messages are listed for collection, because a broker may have thousands of idle
 * ones.
 */
import { bucketOf, MESSAGE_SIZE_BOUNDS } from '../../constants.ts'

const SMALL_BYTES = MESSAGE_SIZE_BOUNDS[0] as number

class MessageCounts {
  #messages = 0
  #bytes = 0
  /** Messages by size, without the small ones; absent until there is another one. */
  #larger: number[] | undefined

  get messages(): number {
    return this.#messages
  }

  get bytes(): number {
    return this.#bytes
  }

  /** For each bound of `MESSAGE_SIZE_BOUNDS`, and for larger messages. */
  get sizes(): readonly number[] {
    const larger = this.#larger ?? MESSAGE_SIZE_BOUNDS.map(() => 0).concat(0)
    const small = this.#messages - larger.reduce((sum, count) => sum + count, 0)
    return [small, ...larger.slice(1)]
  }

  /** `messages`: as many as an inner batch has. */
  add(sizeBytes: number, messages: number): void {
    this.#messages += messages
    this.#bytes += sizeBytes
    if (sizeBytes > SMALL_BYTES * messages) this.#addLarger(sizeBytes / messages, messages)
  }

  clear(): void {
    this.#messages = 0
    this.#bytes = 0
    this.#larger?.fill(0)
  }

  #addLarger(sizeBytes: number, messages: number): void {
    const larger = (this.#larger ??= MESSAGE_SIZE_BOUNDS.map(() => 0).concat(0))
    const bucket = bucketOf(sizeBytes, MESSAGE_SIZE_BOUNDS)
    larger[bucket] = (larger[bucket] as number) + messages
  }
}

export class AddedMessages extends MessageCounts {
  readonly topic: string
  /** For `RecentLog`. */
  readonly logShare = { lastPosition: 0, sparseBytes: 0 }
  /** Its last messages count only for the broker, and not for a new topic of the same name. */
  isTopicDeleted = false
  /**
   * Those of the messages that the broker made from a stored one: committed transactions, timer
   * messages that were delivered, moved or recalled, and retries that begin their delay.
   */
  copies: MessageCounts | undefined
  readonly #changed: AddedMessages[]

  /** It adds itself to `changed` with the first new message. */
  constructor(topic: string, changed: AddedMessages[]) {
    super()
    this.topic = topic
    this.#changed = changed
  }

  override add(sizeBytes: number, messages: number): void {
    if (this.messages === 0) this.#changed.push(this)
    super.add(sizeBytes, messages)
  }

  /** After `add`. */
  markCopy(sizeBytes: number, messages: number): void {
    this.copies ??= new MessageCounts()
    this.copies.add(sizeBytes, messages)
  }

  override clear(): void {
    super.clear()
    this.copies?.clear()
  }
}
