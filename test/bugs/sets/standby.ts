/** Bugs that show only after the promotion of a standby site. */
import { type Bug, bugSet, type Suits } from '../bug.ts'

/** The cheapest seeds. Retention would excuse a skipped message. */
const isSmall: Suits = ({ nodes, standby }) => {
  return nodes === 2 && standby?.events.length === 1 && !standby.hasRetention
}

export const STANDBY: Bug[] = bugSet(
  'standby',
  { oracle: 'broker', from: 300_000_000, seeds: 40 },
  [
    {
      name: 'prefetch-validates-others',
      breaks: 'the prefetch of one consumer validates the stale offset of another',
      failure: /never reaches Billing/,
      suits: isSmall,
      edits: [
        [
          'packages/broker/src/service/consuming/groups/offsets/stale-offsets.ts',
          '`${connectionId} ${this.mayBroadcast(consumer)}`',
          "this.mayBroadcast(consumer) ? String(connectionId) : 'all'",
        ],
      ],
    },
    {
      name: 'superseded-site-routed',
      breaks: 'a name server accepts the registrations of a superseded site',
      failure: /routes to the superseded/,
      suits: isSmall,
      edits: [
        [
          'packages/name-server/src/handlers/brokers.ts',
          'context.superseded.find(origin.groupId)',
          'undefined',
        ],
      ],
    },
    {
      name: 'known-name-founded',
      breaks: 'empty replicas start a second broker group under a known name',
      failure: /starts a second broker group/,
      suits: isSmall,
      edits: [
        [
          'packages/broker/src/process/broker-name-check.ts',
          'await knows(ask, brokerName)',
          'false',
        ],
      ],
    },
    {
      name: 'silence-frees-name',
      breaks: 'empty replicas take a silent name server for one that does not know their name',
      failure: /starts a second broker group/,
      suits: isSmall,
      edits: [
        [
          'packages/broker/src/process/broker-name-check.ts',
          "this.#verdicts.set(address, 'silent')",
          "this.#verdicts.set(address, 'free')",
        ],
      ],
    },
    {
      name: 'lost-lock-granted',
      breaks: 'a promoted site at once grants the locks that it does not know',
      failure: /two consumers of \w+ hold the lock/,
      suits: (scenario) => isSmall(scenario) && scenario.standby?.hasLocks === true,
      edits: [
        [
          'packages/broker/src/service/consuming/locks/lock-service.ts',
          'context.offsets.stale.sinceRestoreMs >= RESTORED_LOCK_EXPIRY_MS',
          'true',
        ],
      ],
    },
    {
      name: 'fence-not-saved',
      breaks: 'a fenced replica serves again after a restart',
      failure: /is not fenced/,
      suits: isSmall,
      edits: [
        [
          'packages/broker/src/process/succession.ts',
          'saveFence(disk, this.#layout, claim)',
          'undefined',
        ],
      ],
    },
  ],
)
