/** Each of these bugs mistakes what is committed for what is on the leader's disk, or the reverse. */
import type { Outcome } from '../../sim/broker/unsynced/scenario.ts'
import { type Bug, bugSet, type Suits } from '../bug.ts'

/** Only the cheap seeds, which have no other clients. */
function meets(outcome?: Outcome): Suits {
  return ({ unsynced, hasOwnClients, tiering }) => {
    if (unsynced === undefined || hasOwnClients || tiering !== undefined) return false
    return outcome === undefined || unsynced.outcomes.includes(outcome)
  }
}

const isAsync: Suits = (scenario) => meets()(scenario) && scenario.unsynced?.isAsync === true

export const UNSYNCED: Bug[] = bugSet(
  'unsynced',
  { oracle: 'broker', from: 800_000_000, seeds: 8 },
  [
    {
      name: 'delivery-awaits-own-sync',
      breaks: "consumers wait for the leader's disk although a majority has the message",
      failure: /waits for the disk of the leader/,
      suits: meets(),
      edits: [
        [
          'packages/broker/src/core/core-thread.ts',
          'migration?.sealedPosition !== Number.POSITIVE_INFINITY',
          'false',
        ],
      ],
    },
    {
      name: 'stall-rejects-sends',
      breaks: 'a short stall rejects sends',
      failure: /a send is rejected/,
      suits: meets('fill'),
      edits: [
        [
          'packages/broker/src/core/core-agent.ts',
          'this.#dependencies.logBackpressure.update()',
          'false',
        ],
      ],
    },
    {
      name: 'acknowledged-from-memory',
      breaks: 'with ASYNC_FLUSH, killed processes lose acknowledged messages',
      failure: /is lost|is the message at/,
      suits: isAsync,
      edits: [
        ['packages/consensus/src/replica.ts', '!writeBeforeAck', 'true'],
        ['packages/io/src/thread/append-agent.ts', 'position <= limit', 'false'],
      ],
    },
    {
      name: 'power-loss-keeps-offsets',
      breaks: 'after a power loss, running consumers skip the messages at reused offsets',
      failure: /a running consumer skips/,
      suits: isAsync,
      edits: [['packages/consensus/src/replica.ts', 'this.#powerLoss.affects(term)', 'false']],
    },
    {
      name: 'scrub-clears-written',
      breaks: 'the scrub clears entries that are acknowledged and not synced',
      failure: /sees corruption/,
      suits: isAsync,
      edits: [['packages/io/src/store/log-store.ts', 'this.reservedTo', '0']],
    },
    {
      name: 'lazy-write-forgotten',
      breaks: 'with ASYNC_FLUSH, the last messages of a burst stay in memory',
      failure: /is not on the disk/,
      suits: isAsync,
      edits: [['packages/engine/src/core/ledger-core.ts', 'this.#storage.tick()', 'undefined']],
    },
    {
      name: 'unsynced-read-from-files',
      breaks: 'the scrub of the queues takes entries that are not written yet for corruption',
      failure: /sees corruption/,
      suits: meets('wait'),
      edits: [['packages/io/src/entries/committed-log-reader.ts', 'from >= to', 'true']],
    },
    {
      name: 'backup-of-unsynced',
      breaks: 'the bucket gets entries that are not synced',
      failure: /is not committed and durable yet/,
      suits: (scenario) =>
        meets()(scenario) && !!scenario.backup && !!scenario.unsynced?.stallsInSync,
      edits: [['packages/broker/src/tier/tier-thread.ts', 'arena.durable', 'arena.committed']],
    },
  ],
)
