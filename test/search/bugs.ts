/**
 * Planted bugs, which show that the search notices what it is meant to. Each replaces texts in
 * files of the core while they are loaded. A test fails when a text is not there exactly once.
 */
import type { SourceEdit } from '../support/planted-bugs.ts'

export const CORE = 'packages/consensus/src/core/'

export interface PlantedBug {
  readonly name: string
  readonly about: string
  readonly edits: readonly SourceEdit[]
  /** The scenario that must find it, with its quick budget. */
  readonly scenario: string
  /** The invariant that must fail, so that a mistake in an edit does not count as a find. */
  readonly violates: RegExp
}

const SURVIVAL = /^committed entries survive/
const SPLIT = /^(one leader per term|committed entries survive)/
const STALE_READ = /^reads are not stale/

function edit(file: string, find: string, replace: string): SourceEdit {
  return { file: CORE + file, find, replace }
}

/** As in 3057885: a store with a log is a member's, unless it has a record of lost entries. */
const TRUST_ANY_LOG = edit(
  'state.ts',
  'tail.identity ?? { ...NO_IDENTITY, standing }',
  '{ ...tail.identity, standing }',
)

export const BUGS: readonly PlantedBug[] = [
  {
    name: 'install-forgets-configuration',
    about: 'a follower drops a committed configuration when its log is reset',
    edits: [edit('follower.ts', '  keepConfiguration(state, message)\n', '')],
    scenario: 'log-reset',
    violates: /^newest configuration/,
  },
  {
    name: 'install-forgets-old-end',
    about: 'after a reset, a follower votes before it has all that it acknowledged',
    edits: [
      edit('follower.ts', 'lost.untilPosition, state.log.endPosition,', 'lost.untilPosition,'),
    ],
    scenario: 'late-acknowledgement',
    violates: SURVIVAL,
  },
  {
    name: 'majority-founds',
    about: 'empty replicas found a group beside a survivor',
    edits: [edit('founding.ts', 'if (!isFounding(state)) return majority', 'return majority')],
    scenario: 'two-lost-disks',
    violates: SPLIT,
  },
  {
    name: 'first-replica-founds-again',
    about: 'a replica that is configured alone founds a group without listening for its old one',
    edits: [edit('founding.ts', 'listens && state.now <', 'false && state.now <')],
    scenario: 'grown',
    violates: SPLIT,
  },
  {
    name: 'unanimous-votes-count',
    about: 'the vote of a recovering replica counts if all voters agree',
    edits: [
      edit('voter.ts', '    return state.healing === null\n', '    return true\n'),
      edit(
        'candidate.ts',
        'state.voteCount, votesNeeded(state))',
        `state.voteCount, [...state.voteResponses.keys()].some((id) =>
          state.identities.get(id)?.standing === 'recovering')
          ? state.voteCount : votesNeeded(state))`,
      ),
    ],
    scenario: 'grown',
    violates: SURVIVAL,
  },
  {
    name: 'foreign-group-accepted',
    about: 'group ids are not compared',
    edits: [
      edit('identity.ts', "ours.groupId !== '' && ours.groupId === theirs.groupId", 'true'),
      edit('identity.ts', "return groupId === '' ||", 'return true ||'),
      edit('raft.ts', '!isOfThisGroup(state, message)', 'false'),
    ],
    scenario: 'foreign-store',
    violates: SURVIVAL,
  },
  {
    name: 'copied-disk-votes',
    about: 'a replica on a restored backup votes as a member',
    edits: [TRUST_ANY_LOG],
    scenario: 'older-copy',
    violates: SURVIVAL,
  },
  {
    name: 'unadmitted-replica-commits',
    about: 'a leader counts the acknowledgements of a replica that is not admitted',
    edits: [edit('leader.ts', 'counts(state, id) ? matchPosition : 0', 'matchPosition')],
    scenario: 'paused-leader',
    violates: SURVIVAL,
  },
  {
    name: 'unadmitted-replica-confirms-reads',
    about: 'a leader counts a replica that is not admitted for a read',
    edits: [edit('leader.ts', 'counts(state, id) ? ackedRound : -1', 'ackedRound')],
    scenario: 'paused-leader',
    violates: STALE_READ,
  },
  {
    name: 'learners-confirm-reads',
    about: 'the response of a learner counts for a read',
    edits: [
      edit(
        'leader.ts',
        'state.reads.confirm(majorityReached(scratch),',
        `state.reads.confirm([state.round, ...state.peers.map((peer) => peer.ackedRound)]
          .sort((one, other) => other - one)[majorityOf(state.voteCount) - 1],`,
      ),
    ],
    scenario: 'learner',
    violates: STALE_READ,
  },
  {
    name: 'recovery-not-durable',
    about: 'a replica that restarts while it copies the log takes itself for a member',
    // The disk says so twice: in its standing and in the record of lost entries.
    edits: [edit('admission.ts', '  state.effects.learns = unknown\n', ''), TRUST_ANY_LOG],
    scenario: 'lost-disk',
    violates: SURVIVAL,
  },
  {
    name: 'admitted-on-earlier-commit',
    about: 'recovery ends on a commit from before the leader met the disk',
    edits: [
      edit(
        'admission.ts',
        'untilPosition > admitAfterPosition',
        'untilPosition > state.termStartPosition',
      ),
    ],
    scenario: 'paused-leader',
    violates: SURVIVAL,
  },
  {
    name: 'admitted-on-old-term',
    about: 'recovery ends on a commit of an old term, under a leader that has committed nothing',
    edits: [
      edit(
        'admission.ts',
        'untilPosition > admitAfterPosition',
        `untilPosition > admitAfterPosition ||
          (untilPosition > 0 && state.commitPosition <= state.termStartPosition)`,
      ),
    ],
    scenario: 'paused-candidate',
    violates: SPLIT,
  },
  {
    name: 'vote-before-sync',
    about: 'a vote leaves before it is on disk',
    edits: [
      edit('voter.ts', "sendWhenSaved({\n    type: 'voteReply'", "send({\n    type: 'voteReply'"),
    ],
    scenario: 'election',
    violates: SPLIT,
  },
  {
    name: 'floor-ignores-follower',
    about: 'a witness deletes what a data replica lacks',
    edits: [edit('witness.ts', 'if (!isWitness) floor =', 'if (false) floor =')],
    scenario: 'witness',
    violates: /^witnesses keep entries/,
  },
]
