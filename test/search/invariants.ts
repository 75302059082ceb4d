/**
 * What must hold in every state, judged by an observer that remembers every leader and every
 * committed entry. The observer's memory is part of the state.
 */
import type { Membership } from '@ringledger/protocol'
import type { FakeEntry } from '../../packages/consensus/src/core/driver-fake.ts'
import { describeList } from '../../packages/consensus/src/core/message-text.ts'
import { Numbering } from './objects.ts'

export class Violation extends Error {}

/** `value` names the disk of the leader that wrote the entry, so equal text means equal entry. */
export interface Entry extends FakeEntry {
  /** The membership configuration that begins with this entry. */
  readonly list?: Membership
}

/** What the invariants need to know of one replica. */
export interface View {
  readonly id: string
  readonly diskName: string
  readonly role: string
  readonly term: number
  readonly commitPosition: number
  readonly firstIndex: number
  readonly log: readonly Entry[]
  readonly list: Membership
}

export interface History {
  /** The disk of the leader of each term. */
  readonly leaders: Readonly<Record<number, string>>
  /** By index. `inTerm`: the term of the replica that first took the entry as committed. */
  readonly committed: readonly { readonly entry: Entry; readonly inTerm: number }[]
}

const nameOf = ({ index, term, value }: Entry): string => `entry ${index} (term ${term}, ${value})`

function withLeader(history: History, { role, term, diskName }: View): History {
  const known = history.leaders[term]
  if (role !== 'leader' || known === diskName) return history
  if (known !== undefined) {
    throw new Violation(`one leader per term: ${known} and ${diskName} both lead term ${term}`)
  }
  return { ...history, leaders: { ...history.leaders, [term]: diskName } }
}

function withCommits(history: History, view: View): History {
  const committed = [...history.committed]
  for (const entry of view.log.filter(({ end }) => end <= view.commitPosition)) {
    const known = committed[entry.index]?.entry
    if (entry.index === committed.length) committed.push({ entry, inTerm: view.term })
    else if (known === undefined || nameOf(known) !== nameOf(entry)) {
      const other = known === undefined ? 'a gap' : nameOf(known)
      throw new Violation(
        `committed entries survive: ${view.id} commits ${nameOf(entry)} over ${other}`,
      )
    }
  }
  return { ...history, committed }
}

function checkLeaderIsComplete({ committed }: History, view: View): void {
  for (const { entry, inTerm } of committed.slice(view.firstIndex)) {
    const own = view.log[entry.index - view.firstIndex]
    if (inTerm > view.term || (own !== undefined && nameOf(own) === nameOf(entry))) continue
    throw new Violation(
      `committed entries survive: ${view.id} leads term ${view.term} without ${nameOf(entry)}`,
    )
  }
}

/** Trimmed entries belong to the log. A committed configuration may be used before its entry. */
function checkConfiguration(history: History, view: View): void {
  const committed = history.committed.map(({ entry }) => entry)
  const log = [...committed.slice(0, view.firstIndex), ...view.log]
  const newest = log.findLast(({ list }) => list !== undefined)?.list
  const position = newest?.firstPosition ?? -1
  const used = describeList(view.list)
  if (newest === undefined ? view.list.firstPosition < 0 : describeList(newest) === used) return
  const isUsed = ({ list }: Entry): boolean => list !== undefined && describeList(list) === used
  if (view.list.firstPosition > position && committed.some(isUsed)) return
  const expected = newest === undefined ? 'no change' : describeList(newest)
  throw new Violation(
    `newest configuration: ${view.role} ${view.id} uses ${used}, but its log has ${expected}`,
  )
}

/** Numbers the histories, and judges each pair of history and view once. */
export class Observer {
  readonly histories: History[] = []
  readonly #numbers = new Numbering()
  readonly #judged: Map<View, number>[] = []

  constructor() {
    this.#numberOf({ leaders: {}, committed: [] })
  }

  /** The history after it has seen `view`. @throws Violation */
  observe(number: number, view: View): number {
    const known = this.#judged[number].get(view)
    if (known !== undefined) return known
    const history = withCommits(withLeader(this.histories[number], view), view)
    if (view.role === 'leader') checkLeaderIsComplete(history, view)
    if (view.role === 'leader' || view.role === 'candidate') checkConfiguration(history, view)
    const next = this.#numberOf(history)
    this.#judged[number].set(view, next)
    return next
  }

  /** Where the committed entries end. A read that begins now must see all of them. */
  committedPosition(number: number): number {
    return this.histories[number].committed.at(-1)?.entry.end ?? 0
  }

  #numberOf(history: History): number {
    const number = this.#numbers.of(JSON.stringify(history))
    this.histories[number] ??= history
    this.#judged[number] ??= new Map()
    return number
  }
}
