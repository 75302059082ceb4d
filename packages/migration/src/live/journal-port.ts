/** The main thread's end of `journal-messages.ts`: each command gets one reply. */
import { LedgerError } from '@ringledger/base'
import type { StateRecord } from '@ringledger/store/state'
import type {
  JournalCommand,
  JournalNote,
  JournalRequest,
  MigrationWords,
  QueueEnd,
} from './journal-messages.ts'
import type { Attempt } from './records.ts'
import type { Journal } from './switchover.ts'

type Reply = Extract<JournalNote, { event: 'reply' }>

export class JournalPort implements Journal {
  readonly #words: MigrationWords
  readonly #post: (command: JournalCommand) => void
  readonly #hasExpiredQueues: boolean
  readonly #pending = new Map<number, PromiseWithResolvers<Reply>>()
  #lastId = 0
  #isClosed = false

  constructor(
    words: MigrationWords,
    hasExpiredQueues: boolean,
    post: (command: JournalCommand) => void,
  ) {
    this.#words = words
    this.#hasExpiredQueues = hasExpiredQueues
    this.#post = post
  }

  async write(term: number, live: Attempt): Promise<void> {
    const step = live.phase === 'sealed' ? 'end' : 'begin'
    await this.#ask({ action: 'append', term, records: [{ kind: 'takeOver', step, live }] })
  }

  async stage(term: number, records: readonly StateRecord[], ends: QueueEnd[]): Promise<void> {
    const queueEnds = this.#hasExpiredQueues ? ends : undefined
    await this.#ask({ action: 'append', term, records, queueEnds })
  }

  async queueEnds(): Promise<QueueEnd[]> {
    return (await this.#ask({ action: 'queueEnds' })).ends ?? []
  }

  onReply(reply: Reply): void {
    const pending = this.#pending.get(reply.id)
    this.#pending.delete(reply.id)
    if (reply.error === undefined) pending?.resolve(reply)
    else pending?.reject(new LedgerError('LEADERSHIP_LOST', reply.error))
  }

  /** The broker thread replies no more. */
  close(): void {
    this.#isClosed = true
    for (const { reject } of this.#pending.values()) reject(closed())
    this.#pending.clear()
  }

  #ask(request: JournalRequest): Promise<Reply> {
    if (this.#isClosed) return Promise.reject(closed())
    const id = ++this.#lastId
    const pending = Promise.withResolvers<Reply>()
    this.#pending.set(id, pending)
    this.#words.lastCommandId = id
    this.#post({ kind: 'liveMigration', id, ...request })
    return pending.promise
  }
}

function closed(): LedgerError {
  return new LedgerError('CLOSED', 'the journal of the migration is closed')
}
