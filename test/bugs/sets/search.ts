/** Bugs in the Raft core that need events in one exact order. */
import { type Bug, bugSet } from '../bug.ts'

const SURVIVAL = /^committed entries survive/
const SPLIT = /^(one leader per term|committed entries survive)/
const STALE_READ = /^reads are not stale/

export const SEARCH: Bug[] = bugSet('search', { oracle: 'search' }, [
  {
    name: 'install-forgets-configuration',
    breaks: 'a follower drops a committed configuration when its log is reset',
    failure: /^newest configuration/,
    scenario: 'log-reset',
    edits: [
      [
        'packages/consensus/src/core/follower.ts',
        '  if (committed !== undefined) takeLists(state, { committed, latest: null })\n',
        '',
      ],
    ],
  },
  {
    name: 'install-forgets-old-end',
    breaks: 'after a reset, a follower votes before it has all that it acknowledged',
    failure: SURVIVAL,
    scenario: 'late-acknowledgement',
    edits: [
      [
        'packages/consensus/src/core/follower.ts',
        'lost.untilPosition, state.log.endPosition,',
        'lost.untilPosition,',
      ],
    ],
  },
  {
    name: 'majority-founds',
    breaks: 'empty replicas found a group beside a survivor',
    failure: SPLIT,
    scenario: 'two-lost-disks',
    edits: [
      [
        'packages/consensus/src/core/founding.ts',
        'if (!isFounding(state)) return majority',
        'return majority',
      ],
    ],
  },
  {
    name: 'first-replica-founds-again',
    breaks: 'a replica that is configured alone founds a group without listening for its old one',
    failure: SPLIT,
    scenario: 'grown',
    edits: [
      ['packages/consensus/src/core/founding.ts', 'listens && state.now <', 'false && state.now <'],
    ],
  },
  {
    name: 'unanimous-votes-count',
    breaks: 'the vote of a recovering replica counts if all voters agree',
    failure: SURVIVAL,
    scenario: 'grown',
    edits: [
      [
        'packages/consensus/src/core/voter.ts',
        '    return state.healing === null\n',
        '    return true\n',
      ],
      [
        'packages/consensus/src/core/candidate.ts',
        'state.voteCount, votesNeeded(state))',
        `state.voteCount, [...state.voteResponses.keys()].some((id) =>
          state.identities.get(id)?.standing === 'recovering')
          ? state.voteCount : votesNeeded(state))`,
      ],
    ],
  },
  {
    name: 'foreign-group-accepted',
    breaks: 'group ids are not compared',
    failure: SURVIVAL,
    scenario: 'foreign-store',
    edits: [
      [
        'packages/consensus/src/core/identity.ts',
        "ours.groupId !== '' && ours.groupId === theirs.groupId",
        'true',
      ],
      ['packages/consensus/src/core/identity.ts', "return groupId === '' ||", 'return true ||'],
      ['packages/consensus/src/core/raft.ts', '!isOfThisGroup(state, message)', 'false'],
    ],
  },
  {
    name: 'copied-disk-votes',
    breaks: 'a replica on a restored backup votes as a member',
    failure: SURVIVAL,
    scenario: 'older-copy',
    // A store with a log is a member's, unless it has a record of lost entries.
    edits: [
      [
        'packages/consensus/src/core/state.ts',
        'tail.identity ?? { ...NO_IDENTITY, standing }',
        '{ ...tail.identity, standing }',
      ],
    ],
  },
  {
    name: 'unadmitted-replica-commits',
    breaks: 'a leader counts the acknowledgements of a replica that is not admitted',
    failure: SURVIVAL,
    scenario: 'paused-leader',
    edits: [
      [
        'packages/consensus/src/core/leader.ts',
        'counts(state, id) ? matchPosition : 0',
        'matchPosition',
      ],
    ],
  },
  {
    name: 'unadmitted-replica-confirms-reads',
    breaks: 'a leader counts a replica that is not admitted for a read',
    failure: STALE_READ,
    scenario: 'paused-leader',
    edits: [
      [
        'packages/consensus/src/core/leader.ts',
        'counts(state, id) ? ackedRound : -1',
        'ackedRound',
      ],
    ],
  },
  {
    name: 'learners-confirm-reads',
    breaks: 'the response of a learner counts for a read',
    failure: STALE_READ,
    scenario: 'learner',
    edits: [
      [
        'packages/consensus/src/core/leader.ts',
        'state.reads.confirm(majorityReached(scratch),',
        `state.reads.confirm([state.round, ...state.peers.map((peer) => peer.ackedRound)]
          .sort((one, other) => other - one)[majorityOf(state.voteCount) - 1],`,
      ],
    ],
  },
  {
    name: 'recovery-not-durable',
    breaks: 'a replica that restarts while it copies the log takes itself for a member',
    failure: SURVIVAL,
    scenario: 'lost-disk',
    // The disk says so twice: in its standing and in the record of lost entries.
    edits: [
      ['packages/consensus/src/core/admission.ts', '  state.effects.learns = unknown\n', ''],
      [
        'packages/consensus/src/core/state.ts',
        'tail.identity ?? { ...NO_IDENTITY, standing }',
        '{ ...tail.identity, standing }',
      ],
    ],
  },
  {
    name: 'admitted-on-earlier-commit',
    breaks: 'recovery ends on a commit from before the leader met the disk',
    failure: SURVIVAL,
    scenario: 'paused-leader',
    edits: [
      [
        'packages/consensus/src/core/admission.ts',
        'untilPosition > admitAfterPosition',
        'untilPosition > state.termStartPosition',
      ],
    ],
  },
  {
    name: 'admitted-on-old-term',
    breaks: 'recovery ends on a commit of an old term, under a leader that has committed nothing',
    failure: SPLIT,
    scenario: 'paused-candidate',
    edits: [
      [
        'packages/consensus/src/core/admission.ts',
        'untilPosition > admitAfterPosition',
        `untilPosition > admitAfterPosition ||
          (untilPosition > 0 && state.commitPosition <= state.termStartPosition)`,
      ],
    ],
  },
  {
    name: 'vote-before-sync',
    breaks: 'a vote leaves before it is on disk',
    failure: SPLIT,
    scenario: 'election',
    edits: [
      [
        'packages/consensus/src/core/voter.ts',
        "sendWhenSaved({\n    type: 'voteReply'",
        "send({\n    type: 'voteReply'",
      ],
    ],
  },
  {
    name: 'floor-ignores-follower',
    breaks: 'a witness deletes what a data replica lacks',
    failure: /^witnesses keep entries/,
    scenario: 'witness',
    edits: [
      ['packages/consensus/src/core/witness.ts', 'if (!isWitness) floor =', 'if (false) floor ='],
    ],
  },
])
