/** What a row of a list needs of a message. */
export interface MessageExcerpt {
  readonly offsetMessageId: string
  readonly topic: string
  readonly queueId: number
  readonly queueOffset: number
  readonly tags?: string
  readonly keys?: string
  readonly storeTimestamp: number
  readonly bodyBytes: number
  readonly body?: string
  /** Set for a timer, delayed or half message that has not reached its topic. */
  readonly heldAs?: string
}
