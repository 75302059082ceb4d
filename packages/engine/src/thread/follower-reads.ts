/**
 * Linearizable reads on every member: it asks the leader, which has a majority confirm it and
 * answers with the end of what is committed. Invariants: a read is answered only after a round that
 * began after it came in, and only once readers here see everything up to the leader's answer;
 * while there is no leader, or an answer is lost, it waits and asks again.
 */
import { randomInt } from 'node:crypto'
import type { ForeignMessage } from '../shared/foreign-message.ts'

interface ReadAsk extends ForeignMessage {
  readonly type: 'memberReadAsk'
  readonly id: number
}

interface ReadResponse extends ForeignMessage {
  readonly type: 'memberReadAnswer'
  readonly id: number
  /** -1: the asked member does not lead. */
  readonly position: number
}

export interface FollowerReadsDependencies {
  readonly selfId: string
  /** Empty while no leader is known. */
  leaderId(): string
  /** Whether the leader can be asked; members of earlier releases cannot. */
  canAsk(leaderId: string): boolean
  send(to: string, message: ForeignMessage): void
  /** Has a majority confirm that this node leads, and calls `onConfirmed` with the same token. */
  readHere(token: number): void
  /** Readers here see what the read must see. */
  confirm(token: number): void
}

interface Asked {
  readonly tokens: readonly number[]
  readonly leaderId: string
  ticks: number
}

/** An answer that takes longer counts as lost. */
const ASK_AGAIN_TICKS = 40
/** Questions of other members that a leader answers at a time; further ones are asked again. */
const MAX_QUESTIONS = 1_024

export class FollowerReads {
  readonly #parts: FollowerReadsDependencies
  #gathered: number[] = []
  readonly #asked = new Map<number, Asked>()
  #confirmed: { readonly position: number; readonly tokens: readonly number[] }[] = []
  /** What others have asked, by the negative token under which it is read here. */
  readonly #questions = new Map<number, { readonly from: string; readonly id: number }>()
  /** Random, because a leader may still respond to a request of this replica's previous process. */
  #lastId = randomInt(2 ** 47)
  #lastQuestion = 0

  constructor(parts: FollowerReadsDependencies) {
    this.#parts = parts
  }

  add(token: number): void {
    this.#gathered.push(token)
  }

  /** Once a turn: all reads that have come in are one question. */
  start(): void {
    if (this.#gathered.length === 0) return
    const { selfId, leaderId, canAsk, send, readHere } = this.#parts
    const leader = leaderId()
    if (leader === '') return
    const tokens = this.#gathered
    if (leader === selfId) {
      this.#gathered = []
      for (const token of tokens) readHere(token)
    } else if (canAsk(leader)) {
      this.#gathered = []
      const id = ++this.#lastId
      this.#asked.set(id, { tokens, leaderId: leader, ticks: 0 })
      send(leader, { type: 'memberReadAsk', from: selfId, to: leader, term: 0, id } as ReadAsk)
    }
  }

  /** Asks again when an answer does not come, or another member leads. */
  tick(): void {
    const leader = this.#parts.leaderId()
    for (const [id, asked] of this.#asked) {
      asked.ticks += 1
      if (asked.leaderId === leader && asked.ticks < ASK_AGAIN_TICKS) continue
      this.#asked.delete(id)
      this.#gathered.push(...asked.tokens)
    }
  }

  /** Answers reads whose part of the log is `visible` to readers here. */
  answer(visible: number): void {
    if (this.#confirmed.length === 0) return
    const done = this.#confirmed.filter(({ position }) => position <= visible)
    this.#confirmed = this.#confirmed.filter(({ position }) => position > visible)
    for (const { tokens } of done) for (const token of tokens) this.#parts.confirm(token)
  }

  onMessage(from: string, message: ForeignMessage): void {
    const { id, position } = message as Partial<ReadResponse>
    if (!Number.isSafeInteger(id) || id === undefined) return
    if (message.type === 'memberReadAsk') this.#onAsk(from, id)
    else if (message.type === 'memberReadAnswer' && Number.isSafeInteger(position)) {
      this.#onResponse(from, id, position as number)
    }
  }

  /** A question of another member was confirmed here, at `position`, or refused with -1. */
  onConfirmed(token: number, position: number): void {
    const question = this.#questions.get(token)
    if (question === undefined) return
    this.#questions.delete(token)
    this.#reply(question.from, question.id, position)
  }

  /** Takes all reads that are not answered, because none will be. */
  takeAll(): number[] {
    const all = [...this.#asked.values(), ...this.#confirmed].flatMap(({ tokens }) => tokens)
    all.push(...this.#gathered)
    this.#asked.clear()
    this.#confirmed = []
    this.#gathered = []
    return all
  }

  #onAsk(from: string, id: number): void {
    if (this.#parts.leaderId() !== this.#parts.selfId) {
      this.#reply(from, id, -1)
      return
    }
    if (this.#questions.size >= MAX_QUESTIONS) return
    const token = -++this.#lastQuestion
    this.#questions.set(token, { from, id })
    this.#parts.readHere(token)
  }

  #onResponse(from: string, id: number, position: number): void {
    const asked = this.#asked.get(id)
    if (asked?.leaderId !== from) return
    if (position < 0) {
      asked.ticks = ASK_AGAIN_TICKS
      return
    }
    this.#asked.delete(id)
    this.#confirmed.push({ position, tokens: asked.tokens })
  }

  #reply(to: string, id: number, position: number): void {
    const { selfId, send } = this.#parts
    const response = { type: 'memberReadAnswer', from: selfId, to, term: 0, id, position } as const
    send(to, response as ReadResponse)
  }
}
