/** Each of these bugs mistakes what is committed for what is on the leader's disk, or the reverse. */
import { type BrokerMutation, bugsFrom, type Suits } from '../mutation-types.ts'
import { FIRST_UNSYNCED_SEED, type Outcome } from './scenario.ts'

/** Only the cheap seeds, which have no other clients. */
function meets(outcome?: Outcome): Suits {
  return ({ unsynced, hasOwnClients, tiering }) => {
    if (unsynced === undefined || hasOwnClients || tiering !== undefined) return false
    return outcome === undefined || unsynced.outcomes.includes(outcome)
  }
}

const bug = bugsFrom(FIRST_UNSYNCED_SEED, 8)

export const UNSYNCED_MUTATIONS: readonly BrokerMutation[] = [
  bug(
    'delivery-awaits-own-sync',
    "consumers wait for the leader's disk although a majority has the message",
    /waits for the disk of the leader/,
    meets(),
    ['core/core-thread.ts', 'migration?.sealedPosition !== Number.POSITIVE_INFINITY', 'false'],
  ),
  bug('stall-rejects-sends', 'a short stall rejects sends', /a send is rejected/, meets('fill'), [
    'core/core-agent.ts',
    'this.#dependencies.logBackpressure.update()',
    'false',
  ]),
  bug(
    'lazy-write-forgotten',
    'with ASYNC_FLUSH, the last messages of a burst stay in memory',
    /is not on the disk/,
    (scenario) => meets()(scenario) && scenario.unsynced?.isAsync === true,
    ['../../engine/src/core/ledger-core.ts', 'this.#storage.tick()', 'undefined'],
  ),
  bug(
    'unsynced-read-from-files',
    'the scrub of the queues takes entries that are not written yet for corruption',
    /sees corruption/,
    meets('wait'),
    ['../../io/src/entries/committed-log-reader.ts', 'from >= to', 'true'],
  ),
  bug(
    'backup-of-unsynced',
    'the bucket gets entries that are not synced',
    /is not committed and durable yet/,
    (scenario) => meets()(scenario) && !!scenario.backup && !!scenario.unsynced?.stallsInSync,
    ['tier/tier-thread.ts', 'arena.durable', 'arena.committed'],
  ),
]
