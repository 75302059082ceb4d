/**
 * Deliberate bugs, to prove that the trial finds them. Loaded before a node's program (`--import`),
 * this file changes one line of the shipped source while it is loaded, in all threads. The
 * environment variable LINEAR_MUTATION names the bug.
 */
import { plant, type SourceEdit } from '../support/planted-bugs.ts'

export const MUTATION_VARIABLE = 'LINEAR_MUTATION'

export const MUTATIONS: Readonly<Record<string, SourceEdit>> = {
  /** A leader serves linearizable reads without asking a majority whether it still leads. */
  'read-without-round': {
    file: 'packages/engine/src/thread/read-rounds.ts',
    find: '    replica.readIndex(id)\n',
    replace: '    this.onReadIndex(id, replica.committedPosition)\n',
  },
  /** One copy counts as a majority. */
  'commit-by-one': {
    file: 'packages/consensus/src/core/quorum.ts',
    find: 'values[values.length - majorityOf(values.length)]',
    replace: 'values[values.length - 1]',
  },
  /** Appends resolve as soon as they have a place in the leader's log. */
  'answer-before-commit': {
    file: 'packages/engine/src/thread/request-handler.ts',
    find: 'const done = syncBeforeAck ? committed.position : replica.committedPosition',
    replace: 'const done = syncBeforeAck ? replica.endPosition : committed.position',
  },
  /** Every candidate gets the vote, even one that lacks acknowledged entries. */
  'vote-for-shorter-log': {
    file: 'packages/consensus/src/core/log-view.ts',
    find: 'if (lastTerm !== this.lastTerm) return lastTerm > this.lastTerm',
    replace: 'if (lastTerm >= 0) return true',
  },
  /** A replica continues after a snapshot without having restored it. */
  'snapshot-not-restored': {
    file: 'packages/engine/src/machine/applied-state.ts',
    find: 'requireSynchronous(this.#machine.restore(state))',
    replace: '',
  },
  /** A read does not wait for the state to reach its barrier. */
  'read-before-apply': {
    file: 'packages/engine/src/machine/machine-handle.ts',
    find: 'this.#state.index >= index,',
    replace: 'true,',
  },
  /** Every rejected append says that nothing was written. */
  'refusal-denies-all': {
    file: 'packages/engine/src/importer/ledger-errors.ts',
    find: 'this.mayCommit = mayCommit',
    replace: 'this.mayCommit = mayCommit && false',
  },
}

const name = process.env[MUTATION_VARIABLE]
const mutation = name === undefined ? undefined : MUTATIONS[name]

if (mutation !== undefined) plant(mutation)
