/** Bugs that show only after the promotion of a standby site. */
import { type BrokerMutation, bugsFrom, type Suits } from '../mutation-types.ts'
import { FIRST_STANDBY_SEED } from './scenario.ts'

/** The cheapest seeds. Retention would excuse a skipped message. */
const isSmall: Suits = ({ nodes, standby }) => {
  return nodes === 2 && standby?.events.length === 1 && !standby.hasRetention
}
const bug = bugsFrom(FIRST_STANDBY_SEED, 40)

export const STANDBY_MUTATIONS: readonly BrokerMutation[] = [
  bug(
    'prefetch-validates-others',
    'the prefetch of one consumer validates the stale offset of another',
    /never reaches Billing/,
    isSmall,
    [
      'service/consuming/groups/stale-offsets.ts',
      '`${connectionId} ${this.mayBroadcast(consumer)}`',
      "this.mayBroadcast(consumer) ? String(connectionId) : 'all'",
    ],
  ),
  bug(
    'superseded-site-routed',
    'a name server accepts the registrations of a superseded site',
    /routes to the superseded/,
    isSmall,
    [
      '../../name-server/src/handlers/brokers.ts',
      'context.superseded.find(origin.groupId)',
      'undefined',
    ],
  ),
  bug(
    'known-name-founded',
    'empty replicas start a second broker group under a known name',
    /starts a second broker group/,
    isSmall,
    ['process/broker-name-check.ts', 'await knows(client, brokerName)', 'false'],
  ),
  bug(
    'silence-frees-name',
    'empty replicas take a silent name server for one that does not know their name',
    /starts a second broker group/,
    isSmall,
    [
      'process/broker-name-check.ts',
      "this.#verdicts.set(address, 'silent')",
      "this.#verdicts.set(address, 'free')",
    ],
  ),
  bug(
    'lost-lock-granted',
    'a promoted site at once grants the locks that it does not know',
    /two consumers of \w+ hold the lock/,
    (scenario) => isSmall(scenario) && scenario.standby?.hasLocks === true,
    ['service/consuming/locks/lock-service.ts', 'role.serving && knowsAllLocks', 'role.serving'],
  ),
  bug(
    'fence-not-saved',
    'a fenced replica serves again after a restart',
    /is not fenced/,
    isSmall,
    ['process/succession.ts', 'saveFence(disk, this.#layout, claim)', 'undefined'],
  ),
]
