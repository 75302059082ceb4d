/** Builds a `LedgerStatus` from the state in shared memory. */
import { ALL_DEGRADATIONS } from '@ringledger/base'
import type { LedgerFailure, LedgerPeerStatus, LedgerStatus } from '../shared/ledger.ts'
import {
  type LedgerStateReader,
  PEER_STATES,
  PeerWord,
  ROLES,
  StateWord,
} from '../shared/ledger-state.ts'
import type { KnownReplicas } from './membership-admin.ts'

export interface StatusDependencies {
  readonly selfId: string
  readonly members: KnownReplicas
  readonly state: LedgerStateReader
  readonly durablePosition: number
  readonly failure: LedgerFailure | undefined
  readonly standing: Pick<LedgerStatus, 'groupId' | 'blocked'>
  /** The index of the last entry that ends at or before a position. */
  indexBefore(position: number): number
}

export function makeStatus(dependencies: StatusDependencies): LedgerStatus {
  const { selfId, state, durablePosition, failure } = dependencies
  state.refresh()
  const get = (word: StateWord): number => state.get(word)
  const role = failure === undefined ? (ROLES[get(StateWord.role)] ?? 'halted') : 'halted'
  const failed = failure !== undefined && failure.file !== ''
  const degraded = ALL_DEGRADATIONS[get(StateWord.degraded) - 1]
  const pendingWriteMs = get(StateWord.pendingWriteMs)
  return {
    selfId,
    role,
    term: get(StateWord.term),
    leaderId: dependencies.members.names[get(StateWord.leader)],
    serving: role === 'leader' && get(StateWord.serving) === 1,
    first: { index: get(StateWord.firstIndex), position: get(StateWord.firstPosition) },
    end: { index: get(StateWord.endIndex), position: get(StateWord.endPosition) },
    durablePosition: Math.min(durablePosition, get(StateWord.endPosition)),
    committed: {
      index: get(StateWord.committedIndex),
      position: get(StateWord.committedPosition),
    },
    peers: role === 'leader' ? peers(dependencies) : [],
    disk: failed ? 'failed' : get(StateWord.diskFull) === 1 ? 'full' : 'ok',
    ...(degraded && { degraded }),
    ...(pendingWriteMs > 0 && { pendingWriteMs }),
    damagedEntries: get(StateWord.damagedEntries),
    healing: get(StateWord.healing) === 1,
    groupId: dependencies.standing.groupId,
    blocked: dependencies.standing.blocked,
    failure,
    closed: false,
  }
}

function peers({ selfId, members, state, indexBefore }: StatusDependencies): LedgerPeerStatus[] {
  const { names, view } = members
  return view.members
    .filter(({ id }) => id !== selfId)
    .map(({ id }) => ({ id, number: names.indexOf(id) }))
    .map(({ id, number }) => ({
      id,
      connected: state.peer(number, PeerWord.connected) === 1,
      state: PEER_STATES[state.peer(number, PeerWord.state)] ?? 'probe',
      matchPosition: state.peer(number, PeerWord.matchPosition),
      matchIndex: indexBefore(state.peer(number, PeerWord.matchPosition)),
      silentMs: state.peer(number, PeerWord.silentMs),
    }))
}
