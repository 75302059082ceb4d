/** Long polls for lite topics, by the id of the `LiteClient` whose messages they wait for. */
import type { LinkedList } from '../../../shared/collections/linked-list.ts'
import { type LongPoll, LongPollKind, type LongPolls, listIn } from '../scan/long-polls.ts'

interface Awaited {
  readonly pushConsumer?: string | undefined
}

type LiteLongPoll = LongPoll<string, Awaited>

export class LiteLongPolls extends LongPollKind<string, Awaited> {
  readonly #byClient = new Map<string, LinkedList<LiteLongPoll>>()
  readonly #mayHaveMessages: (clientId: string) => boolean

  constructor(table: LongPolls, mayHaveMessages: (clientId: string) => boolean) {
    super(table)
    this.#mayHaveMessages = mayHaveMessages
  }

  wakeOne(clientId: string): void {
    const first = this.#byClient.get(clientId)?.first
    if (first !== undefined) this.wake(first.item)
  }

  /** `mayTake` selects among the push consumers of a wildcard consumer group. */
  wakeClient(clientId: string, mayTake?: (pushConsumer: string) => boolean): void {
    for (const poll of this.#byClient.get(clientId)?.items() ?? []) {
      const { pushConsumer } = poll.awaited
      if (pushConsumer === undefined || mayTake?.(pushConsumer) !== false) this.wake(poll)
    }
  }

  override passOn({ source: clientId }: LiteLongPoll): void {
    if (this.#mayHaveMessages(clientId)) this.wakeOne(clientId)
  }

  checkInvariants(): void {
    this.checkLists(this.#byClient.values())
  }

  protected enter(clientId: string): LinkedList<LiteLongPoll> {
    return listIn(this.#byClient, clientId)
  }

  protected leave(clientId: string): void {
    if (this.#byClient.get(clientId)?.first === undefined) this.#byClient.delete(clientId)
  }
}
