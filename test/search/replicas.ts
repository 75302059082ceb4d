/**
 * The states of single replicas, and the transitions between them. The core is deterministic, so
 * each pair of state and input runs once, on a copy, however many histories contain it.
 */
import type { ReplicaIdentity } from '@ringledger/base'
import { describeMessage } from '../../packages/consensus/src/core/message-text.ts'
import type { Driver, Output } from './driver.ts'
import type { View } from './invariants.ts'
import { copyOf, fingerprintOf, Numbering } from './objects.ts'

export interface Input {
  readonly number: number
  readonly text: string
  readonly shape: number
  readonly rounds: readonly number[]
  apply(driver: Driver): void
}

export interface Replica {
  readonly number: number
  readonly shape: number
  readonly rounds: readonly number[]
  /** Never changed. */
  readonly driver: Driver
  readonly view: View
  readonly identity: ReplicaIdentity
  readonly hasWork: boolean
  readonly transitions: Map<Input, Transition>
}

export interface Transition {
  readonly next: Replica
  readonly sent: readonly { readonly to: number; readonly input: Input }[]
  /** The replicas to which it closes the connection. */
  readonly closes: readonly number[]
  readonly reached: readonly string[]
  readonly violation: string | undefined
}

/** The site of the group under test. Replicas of another site may halt when they meet it. */
export const HOME = ''

const numberOf = (id: string): number => Number(id.slice(1))

/** The id of a read is the position up to which entries were committed when it began. */
function violationIn({ options, state }: Driver, { effects, sent }: Output): string | undefined {
  for (const { type, to } of sent.map(({ message }) => message)) {
    if (type !== 'install' || !state.config.isWitness || state.peer(to)?.isWitness) continue
    return `witnesses keep entries: ${options.selfId} resets the log of ${to}`
  }
  for (const { halted, reads } of effects) {
    if (halted !== undefined && options.site === HOME) return `${options.selfId} halts: ${halted}`
    const stale = reads.find(({ id, position }) => position >= 0 && position < id)
    if (stale === undefined) continue
    return `reads are not stale: ${options.selfId} reads up to ${stale.position}, but ${stale.id} was committed before`
  }
  return undefined
}

function reachedIn({ state }: Driver, { effects }: Output): string[] {
  return effects.flatMap((one) => [
    ...(one.becameLeader ? ['election'] : []),
    ...(one.becameLeader && state.config.isWitness ? ['witness term'] : []),
    ...(one.truncate ? ['truncation'] : []),
    ...(one.reset ? ['log reset'] : []),
    ...(one.learns ? ['recovery'] : []),
    ...(one.healed ? ['end of recovery'] : []),
    ...(one.halted ? ['halt'] : []),
    ...(one.changeEnded?.done ? ['configuration change'] : []),
    ...(one.reads.some(({ position }) => position >= 0) ? ['read'] : []),
  ])
}

export class Replicas {
  readonly all: Replica[] = []
  readonly #inputs = new Map<string, Input>()
  readonly #numbers = new Numbering()
  readonly #views = new Map<number, View>()
  readonly sync = this.input('syncs', (driver) => driver.sync())

  get size(): number {
    return this.all.length
  }

  /** Inputs with equal `content` are the same input. */
  input(text: string, apply: Input['apply'], content: unknown = text): Input {
    const { shape, rounds } = fingerprintOf(content)
    const key = `${shape} ${rounds}`
    let input = this.#inputs.get(key)
    if (input === undefined) {
      input = { number: this.#inputs.size, text, shape, rounds, apply }
      this.#inputs.set(key, input)
    }
    return input
  }

  add(driver: Driver): Replica {
    const { shape, rounds } = fingerprintOf(driver)
    const number = this.#numbers.of(`${shape} ${rounds}`)
    this.all[number] ??= {
      number,
      shape,
      rounds,
      driver,
      view: this.#viewOf(driver),
      identity: driver.raft.identity,
      hasWork: driver.work.length > 0,
      transitions: new Map(),
    }
    return this.all[number]
  }

  after(replica: Replica, input: Input): Transition {
    let transition = replica.transitions.get(input)
    if (transition === undefined) {
      transition = this.#run(replica, input)
      replica.transitions.set(input, transition)
    }
    return transition
  }

  #run(replica: Replica, input: Input): Transition {
    const driver = copyOf(replica.driver)
    const { output } = driver
    try {
      input.apply(driver)
      driver.endTurn()
    } catch (error) {
      const violation = `${replica.view.id} throws ${error}`
      return { next: replica, sent: [], closes: [], reached: [], violation }
    }
    driver.output = { sent: [], effects: [] }
    const sent = output.sent.map(({ message, entries }) => {
      const text = `from ${message.from}: ${describeMessage(message)}`
      const deliver = (receiver: Driver): void => receiver.step(message, entries)
      return { to: numberOf(message.to), input: this.input(text, deliver, [message, entries]) }
    })
    return {
      next: this.add(driver),
      sent,
      closes: output.effects.flatMap(({ close }) => close ?? []).map(({ id }) => numberOf(id)),
      reached: reachedIn(driver, output),
      violation: violationIn(driver, output),
    }
  }

  #viewOf({ options, raft, state, log, disk }: Driver): View {
    const view = {
      id: options.selfId,
      diskName: disk.identity.diskId,
      role: raft.role,
      term: raft.term,
      commitPosition: raft.commitPosition,
      firstIndex: state.log.firstIndex,
      log,
      list: raft.memberList,
    }
    const key = fingerprintOf(view).shape
    if (!this.#views.has(key)) this.#views.set(key, view)
    return this.#views.get(key) as View
  }
}
