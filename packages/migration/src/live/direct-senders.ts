/**
 * Finds a producer that still sends to the old master past the relay, and that the fence would cut
 * off: its message is in the copy, but no relayed response names its position. Addresses cannot
 * show that, because the master may see the relay's through NAT.
 */
import {
  decodeMessage,
  hostText,
  parseOffsetMessageId,
  SYSTEM_TOPIC_PREFIX,
  transactionType,
} from '@ringledger/protocol'

const MAX_POSITIONS = 500_000
const MAX_HOSTS = 20_000
/** The master writes these messages itself, under the address of their first sender. */
const REWRITTEN = /REAL_TOPIC|RETRY_TOPIC|TIMER_|DELAY|TRAN_MSG|ORIGIN_MESSAGE_ID/
const INTERNAL_TOPIC = new RegExp(`^(%RETRY%|%DLQ%|${SYSTEM_TOPIC_PREFIX}|RMQ_SYS_)|_REPLY_TOPIC$`)

export class DirectSenders {
  /** Undefined while nothing is watched. */
  #forwarded: Set<number> | undefined
  /** The responses to messages in this range are all known. */
  #fromPosition = Number.POSITIVE_INFINITY
  #toPosition = Number.POSITIVE_INFINITY
  /** The first message of each sender. */
  readonly #firsts = new Map<string, number>()

  /** `masterEnd` resolves with the end of the master's log. */
  watch(masterEnd: () => Promise<number>): void {
    if (this.#forwarded !== undefined) return
    const forwarded = new Set<number>()
    this.#forwarded = forwarded
    masterEnd().then(
      (position) => {
        if (this.#forwarded === forwarded) this.#fromPosition = position
      },
      () => {},
    )
  }

  /** `messageIds`: of a relayed response; a batch has several. */
  onRelayed(messageIds: string | undefined): void {
    if (this.#forwarded === undefined || messageIds === undefined) return
    for (const id of messageIds.split(',')) {
      if (!/^([0-9A-F]{32}|[0-9A-F]{56})$/i.test(id)) continue
      const { physicalOffset } = parseOffsetMessageId(id)
      if (this.#forwarded.size < MAX_POSITIONS) this.#forwarded.add(physicalOffset)
      else this.#toPosition = Math.min(this.#toPosition, physicalOffset)
    }
  }

  onCopied(bytes: Buffer, offset: number): void {
    if (this.#forwarded === undefined || this.#firsts.size >= MAX_HOSTS) return
    const { physicalOffset, bornHost, storeHost, sysFlag, topic, propertiesText } = decodeMessage(
      bytes,
      offset,
    )
    const isSent = transactionType(sysFlag) === 0 && !bornHost.equals(storeHost)
    if (physicalOffset < this.#fromPosition || !isSent || INTERNAL_TOPIC.test(topic)) return
    const host = hostText(bornHost)
    if (!REWRITTEN.test(propertiesText) && !this.#firsts.has(host))
      this.#firsts.set(host, physicalOffset)
  }

  /** Ends the watch. Call it when no relayed send lacks its response. */
  findDirect(): string | undefined {
    const direct = [...this.#firsts].find(
      ([, position]) => position < this.#toPosition && !this.#forwarded?.has(position),
    )
    this.#forwarded = undefined
    this.#fromPosition = this.#toPosition = Number.POSITIVE_INFINITY
    this.#firsts.clear()
    return direct?.[0]
  }
}
