/**
 * Where the searches start, and how far they go. Each is explored to its end: every order of the
 * events that its budget allows, on every replica, unless `only` says otherwise.
 */
import { ANY, type Budget, type Kind } from './budget.ts'

export interface Scenario {
  readonly name: string
  readonly about: string
  /** Replicas n0, n1, ... that are configured as one group. */
  readonly voters: number
  /** Further replicas, which wait to be added. */
  readonly joiners?: number
  readonly witnesses?: readonly string[]
  /** The history before the search, from empty disks. */
  readonly setup: string
  /** After the setup, this replica gets its store from a group with another history. */
  readonly foreign?: { readonly at: number; readonly setup: string }
  /** After the setup, all replicas restart on stores from before group ids. */
  readonly isUpgraded?: boolean
  /** With `--quick`, and for planted bugs. */
  readonly budget: Budget
  /** What the full run changes of it. */
  readonly deeper: Budget
  /** Limits a kind of event to these replicas. */
  readonly only?: Partial<Record<Kind, string>>
  /** What some history must contain, so that a scenario cannot become empty unnoticed. */
  readonly reaches: readonly string[]
}

const CONNECT_3 = 'connect n0 n1; connect n0 n2; connect n1 n2'
const CONNECT_N3 = 'connect n0 n3; connect n1 n3; connect n2 n3'
/** n0 leads term 1, and everybody has its first entry. */
const THREE = `${CONNECT_3}; timeout n0`
const FOUR = `${CONNECT_3}; ${CONNECT_N3}; timeout n0`
/** One tick writes the entry for which a new disk waits, the next admits it. */
const ADMIT = 'heartbeat n0; heartbeat n0'

export const SCENARIOS: readonly Scenario[] = [
  {
    name: 'founding',
    about: 'three empty disks found a group, and one is lost meanwhile',
    voters: 3,
    setup: CONNECT_3,
    budget: { timeout: 2, wipe: 1, race: 1 },
    deeper: { race: 2, restart: 1 },
    reaches: ['election', 'recovery'],
  },
  {
    name: 'election',
    about: 'two campaigns race after the leader is gone, with a crash',
    voters: 3,
    setup: `${THREE}; restart n0`,
    budget: { timeout: 2, restart: 1, stall: 1, race: 1 },
    deeper: { race: 2 },
    reaches: ['election'],
  },
  {
    name: 'any-order-election',
    about: 'every order of messages and syncs in an election',
    voters: 3,
    setup: `${THREE}; restart n0`,
    budget: { timeout: 1, race: ANY },
    deeper: { timeout: 2 },
    only: { timeout: 'n1 n2' },
    reaches: ['election'],
  },
  {
    name: 'any-order-writes',
    about: 'every order of messages and syncs for writes and a read',
    voters: 3,
    setup: THREE,
    budget: { append: 1, read: 1, race: ANY },
    deeper: { append: 2, restart: 1 },
    reaches: ['read'],
  },
  {
    name: 'upgrade',
    about: 'a group from before group ids acquires one, and a disk is lost',
    voters: 3,
    setup: THREE,
    isUpgraded: true,
    budget: { timeout: 2, heartbeat: 1, wipe: 1 },
    deeper: { race: 1 },
    reaches: ['election', 'recovery'],
  },
  {
    name: 'failover',
    about: 'writes and reads while the leader is cut off and replaced',
    voters: 3,
    setup: THREE,
    budget: { timeout: 2, append: 1, read: 1, cut: 1, hold: 1 },
    deeper: { restart: 1 },
    reaches: ['election', 'truncation', 'read'],
  },
  {
    name: 'paused-leader',
    about: 'a replaced leader that has not noticed meets a lost disk',
    voters: 3,
    setup: `${THREE}; isolate n0`,
    budget: { timeout: 1, heartbeat: 2, append: 1, read: 1, wipe: 1 },
    deeper: { timeout: 2, restart: 1 },
    reaches: ['election', 'recovery', 'read'],
  },
  {
    name: 'paused-candidate',
    about: 'votes and acknowledgements are delayed while the voter loses its disk',
    voters: 3,
    setup: `${THREE}; restart n0; connect n0 n2`,
    budget: { timeout: 2, heartbeat: 1, cut: 1, pause: 1, wipe: 1, race: 1 },
    deeper: { heartbeat: 2, timeout: 3 },
    only: { pause: 'n1', wipe: 'n2', heartbeat: 'n1', cut: 'n1 n2' },
    reaches: ['election', 'recovery'],
  },
  {
    name: 'lost-disk',
    about: 'a disk with the second copy of an entry is lost, and its replica crashes in recovery',
    voters: 3,
    setup: `${THREE}; isolate n1; append n0`,
    budget: { timeout: 1, heartbeat: 2, wipe: 1, restart: 1, race: 1 },
    deeper: { timeout: 2, race: 2 },
    only: { wipe: 'n2', restart: 'n2' },
    reaches: ['recovery'],
  },
  {
    name: 'two-lost-disks',
    about: 'two of three disks are lost',
    voters: 3,
    setup: THREE,
    budget: { timeout: 2, heartbeat: 1, wipe: 2 },
    deeper: { heartbeat: 2, append: 1 },
    reaches: ['recovery'],
  },
  {
    name: 'even-voters',
    about: 'half of four voters admit a new disk, while the other half may elect a leader',
    voters: 4,
    setup: `${FOUR}; cut n0 n2; cut n0 n3; cut n1 n3`,
    budget: { timeout: 1, heartbeat: 2, wipe: 1 },
    deeper: { append: 1, read: 1, cut: 1 },
    only: { wipe: 'n2', timeout: 'n3', cut: 'n0 n1' },
    reaches: ['election', 'end of recovery'],
  },
  {
    name: 'older-copy',
    about: 'a disk is replaced by a backup of itself',
    voters: 3,
    setup: THREE,
    budget: { timeout: 1, append: 1, cut: 1, backup: 1, restore: 1 },
    deeper: { heartbeat: 2, timeout: 2 },
    only: { backup: 'n0 n2' },
    reaches: ['election', 'recovery'],
  },
  {
    name: 'foreign-store',
    about: 'a replica starts on the store of another group with the same names',
    voters: 3,
    setup: THREE,
    foreign: { at: 2, setup: `${THREE}; append n0` },
    budget: { timeout: 2, heartbeat: 1, append: 1, restart: 1 },
    deeper: { wipe: 1, race: 1 },
    reaches: ['election', 'halt'],
  },
  {
    name: 'grown',
    about: 'a group grows from one replica to three, and a disk is lost',
    voters: 1,
    joiners: 2,
    setup: `${CONNECT_3}; timeout n0; add n1 at n0; add n2 at n0; ${ADMIT}; promote n1 at n0`,
    budget: { timeout: 1, change: 1, cut: 1, wipe: 1 },
    deeper: { change: 2, timeout: 2, heartbeat: 2 },
    reaches: ['election', 'configuration change', 'recovery'],
  },
  {
    name: 'learner',
    about: 'a replaced leader still reaches a learner',
    voters: 3,
    joiners: 1,
    setup: `${FOUR}; add n3 at n0; ${ADMIT}; isolate n0; isolate n3; connect n0 n3`,
    budget: { timeout: 1, read: 1, change: 1 },
    deeper: { append: 1, change: 2 },
    reaches: ['election', 'read', 'configuration change'],
  },
  {
    name: 'two-changes',
    about: 'two leaders change the configuration of four voters',
    voters: 4,
    setup: FOUR,
    budget: { timeout: 1, change: 2, cut: 1 },
    deeper: { timeout: 2, cut: 2 },
    only: { timeout: 'n1', cut: 'n0 n1' },
    reaches: ['election', 'configuration change'],
  },
  {
    name: 'log-reset',
    about: 'the leader trims past a slow follower while the configuration changes',
    voters: 4,
    setup: `${FOUR}; stall n2`,
    budget: { heartbeat: 1, append: 1, change: 2, transfer: 1, trim: 1, restart: 1 },
    deeper: { race: 1 },
    only: { trim: 'n0', restart: 'n2', transfer: 'n0 n2', change: 'n0 n2 n3' },
    reaches: ['election', 'log reset', 'configuration change'],
  },
  {
    name: 'combined',
    about: 'two configuration changes, a lost disk and a log reset in one history',
    voters: 3,
    setup: THREE,
    budget: { timeout: 1, heartbeat: 1, change: 2, trim: 1, wipe: 1 },
    deeper: { heartbeat: 2, append: 1 },
    reaches: ['log reset', 'configuration change', 'recovery'],
  },
  {
    name: 'late-acknowledgement',
    about: 'a follower resets its log while its acknowledgement is in flight',
    voters: 3,
    setup: [
      `${THREE}; hold n1>n0; hold n2>n0; append n0; append n0; hold n0>n1; append n0`,
      'cut n0 n2; connect n0 n2; +0 hold n2>n0',
    ].join('; '),
    budget: { timeout: 1, heartbeat: 2, trim: 1, restart: 1, race: 1 },
    deeper: { restart: 2, race: 2 },
    only: { trim: 'n0', timeout: 'n1', heartbeat: 'n0', restart: 'n0 n2' },
    reaches: ['election', 'log reset', 'end of recovery'],
  },
  {
    name: 'witness',
    about: 'only the witness has the newest entry when the leader fails, and it trims its log',
    voters: 3,
    witnesses: ['n2'],
    setup: `${THREE}; append n0; isolate n1; append n0`,
    budget: { timeout: 1, heartbeat: 1, trim: 1, restart: 1, race: 1 },
    deeper: { timeout: 2, append: 1 },
    only: { trim: 'n2' },
    reaches: ['witness term', 'witness trim'],
  },
  {
    name: 'witness-lost-disk',
    about: 'a disk is lost beside a witness that has trimmed its log',
    voters: 3,
    witnesses: ['n2'],
    setup: `${THREE}; append n0; heartbeat n0; trim n2; isolate n1; append n0`,
    budget: { timeout: 1, heartbeat: 1, backup: 1, wipe: 1 },
    deeper: { heartbeat: 2, restore: 1, race: 1 },
    only: { backup: 'n0' },
    reaches: ['witness term', 'recovery'],
  },
  {
    name: 'witness-replaces-replica',
    about: 'a witness joins three data replicas, of which one is then removed',
    voters: 3,
    joiners: 1,
    witnesses: ['n3'],
    setup: `${FOUR}; add n3 at n0; ${ADMIT}; append n0`,
    budget: { timeout: 1, heartbeat: 1, change: 2, trim: 1 },
    deeper: { cut: 1 },
    only: { trim: 'n3', timeout: 'n1' },
    reaches: ['election', 'configuration change', 'witness trim'],
  },
]
