/**
 * Everything that clients, operators, timers and faults can do to a world. The names are the
 * notation of scenarios and histories.
 */
import { identityConflict } from '../../packages/consensus/src/core/identity.ts'
import type { MembershipChange } from '../../packages/consensus/src/core/messages.ts'
import { KINDS, type Kind } from './budget.ts'
import type { Driver } from './driver.ts'
import type { Input } from './replicas.ts'
import { Word, type World } from './world.ts'

export interface Event {
  readonly name: string
  /** The budget that it uses, as an index of `KINDS`; -1 if it is free. */
  readonly kind: number
  isPossible(): boolean
  happen(): void
}

function event(name: string, kind: Kind | 'free', isPossible: () => boolean, happen: () => void) {
  return { name, kind: KINDS.indexOf(kind as Kind), isPossible, happen }
}

/** Remembers the results of `make`, because making an input takes longer than giving it. */
function cached<Key>(make: (key: Key) => Input): (key: Key) => Input {
  const inputs = new Map<Key, Input>()
  return (key) => inputs.get(key) ?? (inputs.set(key, make(key)).get(key) as Input)
}

const othersOf = (world: World, at: number): number[] =>
  [...world.ids.keys()].filter((other) => other !== at)

function runs(world: World, at: number): boolean {
  return !world.has(Word.paused, at) && world.replica(at).view.role !== 'halted'
}

function requestEvents(world: World, at: number): Event[] {
  const { replicas, ids } = world
  const driver = (): Driver => world.replica(at).driver
  const leads = (): boolean => runs(world, at) && world.replica(at).view.role === 'leader'
  const local = (name: string, kind: Kind, isPossible: () => boolean, apply: Input['apply']) => {
    const input = replicas.input(name, apply)
    return event(`${name} ${ids[at]}`, kind, isPossible, () => world.give(at, input))
  }
  const read = cached((id: number) =>
    replicas.input(`read, must see ${id}`, (one) => one.step({ type: 'readIndex', id })),
  )
  const committed = (): number => world.observer.committedPosition(world.state[Word.history])
  const accepts = (): boolean => leads() && driver().raft.acceptsAppends
  const canTrim = (): boolean => runs(world, at) && driver().trimTarget !== undefined
  const timeOut = (one: Driver): void => one.timeOut()
  return [
    local('timeout', 'timeout', () => runs(world, at), timeOut),
    local('heartbeat', 'heartbeat', leads, (one) => one.tick()),
    local('append', 'append', accepts, (one) => one.append('write')),
    local('trim', 'trim', canTrim, (one) => one.trim()),
    event(`read ${ids[at]}`, 'read', leads, () => world.give(at, read(committed()))),
    ...othersOf(world, at).flatMap((other) => {
      const id = ids[other]
      const role = world.replica(other).driver.state.config.isWitness && { witness: true as const }
      const changes = (['add', 'promote', 'demote', 'remove'] as const).map((kind) => {
        const change: MembershipChange =
          kind === 'add' ? { kind, id, address: '', ...role } : { kind, id }
        const apply = (one: Driver): void => one.step({ type: 'changeMembers', change })
        return local(`${kind} ${id} at`, 'change', leads, apply)
      })
      const transfer = (one: Driver): void => one.step({ type: 'transfer', target: id })
      return [...changes, local(`transfer to ${id} at`, 'transfer', leads, transfer)]
    }),
  ]
}

/** A replica that is down is one without connections, so a crash and the restart are one event. */
function crashEvents(world: World, at: number): Event[] {
  const id = world.ids[at]
  const hasBackup = (): boolean => world.replica(at).driver.backup !== undefined
  const crash = (kind: Kind, isPossible: () => boolean, apply: Input['apply']): Event => {
    const input = world.replicas.input(kind, apply)
    return event(`${kind} ${id}`, kind, isPossible, () => {
      for (const other of othersOf(world, at)) {
        world.close(at, other, false)
        world.close(other, at, true)
        world.clear(other, at)
      }
      world.set(Word.paused, at, false)
      world.set(Word.stalled, at, false)
      world.give(at, input)
    })
  }
  const backUp = world.replicas.input('backup', (one) => {
    one.backup = one.disk
  })
  const always = (): boolean => true
  return [
    crash('restart', always, (one) => one.restart()),
    crash('wipe', always, (one) => one.replaceDisk(undefined)),
    crash('restore', hasBackup, (one) => one.replaceDisk(one.backup)),
    event(`backup ${id}`, 'backup', always, () => world.give(at, backUp)),
  ]
}

/** An event that sets a bit, and a free one that clears it. */
function toggle(world: World, kind: Kind, names: string[], word: number, bit: number): Event[] {
  const isSet = (): boolean => world.has(word, bit)
  const canSet = (): boolean => !isSet() && (word !== Word.held || world.has(Word.open, bit))
  const flip = (): void => world.set(word, bit, !isSet())
  return [event(names[0], kind, canSet, flip), event(names[1], 'free', isSet, flip)]
}

/** The handshake is one step. It rejects a peer of another group, as the network layer does. */
function connectEvent(world: World, one: number, other: number): Event {
  const { replicas, ids } = world
  const [helloOfOne, helloOfOther] = [one, other].map((at) =>
    cached((identity: Driver['raft']['identity']) => {
      const message = { type: 'peerConnected', id: ids[at], identity } as const
      const text = `connected to ${ids[at]}, ${identity.standing}`
      return replicas.input(text, (driver) => driver.step(message), message)
    }),
  )
  const rejection = (id: string, reason: string): Input =>
    replicas.input(`rejects ${id}`, (driver) => driver.step({ type: 'peerRejected', id, reason }))
  const isPossible = (): boolean => {
    if (world.has(Word.open, world.channel(one, other))) return false
    if (!world.isEmpty(one, other) || !world.isEmpty(other, one)) return false
    return runs(world, one) && runs(world, other)
  }
  return event(`connect ${ids[one]} ${ids[other]}`, 'free', isPossible, () => {
    const [ofOne, ofOther] = [world.replica(one).identity, world.replica(other).identity]
    const reason = identityConflict(ofOne, ofOther)
    world.set(Word.open, world.channel(one, other), reason === undefined)
    world.set(Word.open, world.channel(other, one), reason === undefined)
    world.give(one, reason === undefined ? helloOfOther(ofOther) : rejection(ids[other], reason))
    world.give(other, reason === undefined ? helloOfOne(ofOne) : rejection(ids[one], reason))
  })
}

function networkEvents(world: World, at: number): Event[] {
  const id = world.ids[at]
  const others = othersOf(world, at)
  const cut = (name: string, peers: number[]): Event => {
    const isOpen = (other: number): boolean => world.has(Word.open, world.channel(at, other))
    const cutAll = (): void => {
      for (const other of peers.filter(isOpen)) {
        world.close(at, other, true)
        world.close(other, at, true)
      }
    }
    return event(name, 'cut', () => peers.some(isOpen), cutAll)
  }
  const ofPairs = others.flatMap((other) => {
    const peer = world.ids[other]
    const names = [`hold ${id}>${peer}`, `release ${id}>${peer}`]
    const canDeliver = (): boolean => world.canDeliver(at, other)
    return [
      ...(other > at ? [connectEvent(world, at, other), cut(`cut ${id} ${peer}`, [other])] : []),
      ...toggle(world, 'hold', names, Word.held, world.channel(at, other)),
      event(`deliver ${id}>${peer}`, 'free', canDeliver, () => world.deliver(at, other)),
    ]
  })
  return [...ofPairs, cut(`isolate ${id}`, others)]
}

export function eventsOf(world: World): Event[] {
  return world.ids.flatMap((id, at) => {
    const sync = (): void => world.give(at, world.replicas.sync)
    return [
      ...requestEvents(world, at),
      ...networkEvents(world, at),
      ...crashEvents(world, at),
      ...toggle(world, 'pause', [`pause ${id}`, `resume ${id}`], Word.paused, at),
      ...toggle(world, 'stall', [`stall ${id}`, `unstall ${id}`], Word.stalled, at),
      event(`sync ${id}`, 'free', () => world.canSync(at), sync),
    ]
  })
}
