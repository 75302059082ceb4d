/**
 * Deliberate bugs, which show what single lines of the shipped code are for. A mutation replaces
 * one text in one shipped file while it is loaded, so the shipped code needs no switch. The
 * simulation must find each one. A test fails when a text is no longer there exactly once.
 */
export interface Mutation {
  readonly name: string
  /** Path from the root of the repository. */
  readonly file: string
  readonly find: string
  readonly replace: string
  /** What goes wrong with it. */
  readonly breaks: string
  /** Found within this many seeds. */
  readonly seeds: number
  /** The first of them, 1 if absent. One that finds the bug today saves the runs before it. */
  readonly from?: number
}

const CORE = 'packages/consensus/src/core/'

export const MUTATIONS: readonly Mutation[] = [
  {
    name: 'vote-before-sync',
    file: `${CORE}voter.ts`,
    find: "state.sendWhenSaved({\n    type: 'voteReply'",
    replace: "state.send({\n    type: 'voteReply'",
    breaks: 'a vote leaves before it is synced; after a crash the node votes again',
    seeds: 5,
  },
  {
    name: 'ack-before-sync',
    file: `${CORE}follower.ts`,
    find: '      state.durablePosition,\n      state.verifiedEnd,\n',
    replace: '      state.verifiedEnd,\n',
    breaks: 'a follower acknowledges entries that its disk does not have',
    seeds: 5,
  },
  {
    name: 'ack-unverified',
    file: `${CORE}follower.ts`,
    find: '      state.durablePosition,\n      state.verifiedEnd,\n',
    replace: '      state.durablePosition,\n',
    breaks: 'a follower acknowledges a tail that it never compared with the leader',
    seeds: 50,
  },
  {
    name: 'leader-counts-unsynced',
    file: `${CORE}leader.ts`,
    find: 'reachedIf(state, state.durablePosition)',
    replace: 'reachedIf(state, state.log.endPosition)',
    breaks: 'a leader counts itself for entries that its own disk does not have',
    seeds: 5,
  },
  {
    name: 'commit-old-term',
    file: `${CORE}leader.ts`,
    find: 'if (reached <= state.termStartPosition || reached <= state.commitPosition) return',
    replace: 'if (reached <= state.commitPosition) return',
    breaks: 'entries of older terms are committed by counting (Raft, figure 8)',
    seeds: 200,
  },
  {
    name: 'commit-beyond-own-log',
    file: `${CORE}follower.ts`,
    find: 'Math.max(state.commitPosition, Math.min(message.commitPosition, state.verifiedEnd))',
    replace:
      'Math.max(state.commitPosition, Math.min(message.commitPosition, state.log.endPosition))',
    breaks: 'a follower believes a commit position for entries that are not the leader’s',
    seeds: 200,
  },
  {
    name: 'no-pre-vote',
    file: `${CORE}candidate.ts`,
    find: 'startPreVote(state, timeoutReason(state))',
    replace: 'campaign(state, false, timeoutReason(state))',
    breaks: 'a node that was away raises terms and deposes a healthy leader',
    seeds: 20,
  },
  {
    name: 'no-check-quorum',
    file: `${CORE}raft.ts`,
    find: 'if (!hearsMajority(state)) {',
    replace: 'if (false as boolean) {',
    breaks: 'a leader that hears nobody stays leader and keeps the group from another',
    seeds: 20,
  },
  {
    name: 'read-without-round',
    file: `${CORE}leader.ts`,
    find: 'state.reads.add(id, state.commitPosition)) {\n    state.effects.reads.push({ id, position: -1 })',
    replace:
      'state.effects.reads.push({ id, position: state.commitPosition }) < 0) {\n    state.effects.reads.push({ id, position: -1 })',
    breaks: 'a leader that was replaced answers reads from an old commit position',
    seeds: 200,
    from: 26,
  },
  {
    name: 'vote-for-longer-log',
    file: `${CORE}log-view.ts`,
    find: 'if (lastTerm !== this.lastTerm) return lastTerm > this.lastTerm\n',
    replace: 'if (lastTerm === -2) return lastTerm > this.lastTerm\n',
    breaks: 'a long tail of an old term wins an election over what is committed',
    seeds: 200,
    from: 47,
  },
  {
    name: 'vote-for-any-log',
    file: `${CORE}log-view.ts`,
    find: 'if (lastTerm !== this.lastTerm) return lastTerm > this.lastTerm\n',
    replace: 'if (lastTerm > -2) return true\n',
    breaks: 'a node wins an election that lacks what is committed',
    seeds: 50,
    from: 5,
  },
  {
    name: 'votes-twice',
    file: `${CORE}voter.ts`,
    find: '  if (state.votedFor !== null && state.votedFor !== message.from) return VoteRefusal.alreadyVoted\n',
    replace: '',
    breaks: 'two candidates get the same vote of one term',
    seeds: 50,
  },
  {
    name: 'vote-not-kept',
    file: 'packages/io/src/files/hard-state.ts',
    find: '    if (state === SlotFileState.VALID) this.#current = decode(payload)\n',
    replace:
      '    if (state === SlotFileState.VALID) this.#current = { ...decode(payload), votedFor: null }\n',
    breaks: 'a restarted node votes once more in a term in which it has voted',
    seeds: 10,
  },
  {
    name: 'hard-state-not-synced',
    file: 'packages/io/src/files/slot-file.ts',
    find: '      this.#write(file, payload)\n      file.sync()\n',
    replace: '      this.#write(file, payload)\n',
    breaks: 'term and vote are called saved and lie in the page cache only',
    seeds: 20,
  },
  {
    name: 'hard-state-one-slot',
    file: 'packages/io/src/files/slot-file.ts',
    find: 'file.writeAt(this.#slot, 0, SLOT_BYTES, this.#next * SLOT_BYTES)\n    this.#next = 1 - this.#next',
    replace: 'file.writeAt(this.#slot, 0, SLOT_BYTES, 0)',
    breaks: 'the only copy of term and vote is overwritten in place, and a torn write loses it',
    seeds: 200,
    from: 112,
  },
  {
    name: 'truncation-not-zeroed',
    file: 'packages/io/src/files/segment-files.ts',
    find: '    file.setLength(position - keep)\n    file.setLength(this.segmentBytes)\n',
    replace: '',
    breaks: 'a tail that was cut off stays in the file and is found by a later start',
    seeds: 300,
    from: 34,
  },
  {
    name: 'tail-without-checksum',
    file: 'packages/protocol/src/dledger/entry-scan.ts',
    find: 'return checkEntry(bytes, view, this.offset, availableBytes, expected)',
    replace: `const found = checkEntry(bytes, view, this.offset, availableBytes, expected)
    return found === 'bodyCrc' || found === 'chainCrc' ? 'ok' : found`,
    breaks: 'a torn entry in the tail is taken for whole',
    seeds: 300,
    from: 3,
  },
  {
    name: 'chain-not-continued',
    file: 'packages/consensus/src/entry-writer.ts',
    find: 'this.#sealer.seal(this.#claimedOffset, this.#end.lastChainCrc)',
    replace: 'this.#sealer.seal(this.#claimedOffset, 0)',
    breaks: 'an entry does not seal the history before it, so that any stale one seems to follow',
    seeds: 2,
  },
  {
    name: 'prefix-not-compared',
    file: `${CORE}follower.ts`,
    find: '  if (ownTerm === prevTerm) return true\n',
    replace: '  if (ownTerm >= -1) return true\n',
    breaks: 'a follower lays entries behind a tail that is not the leader’s',
    seeds: 50,
    from: 9,
  },
  {
    name: 'failed-sync-is-good',
    file: 'packages/io/src/files/segment-files.ts',
    find: '    for (const base of this.#unsynced) this.#file(base).sync()\n    this.#unsynced.length = 0\n',
    replace: `    for (const base of this.#unsynced) {
      try {
        this.#file(base).sync()
      } catch {
        this.#file(base).sync()
      }
    }
    this.#unsynced.length = 0
`,
    breaks: 'a failed fdatasync is repeated, which writes nothing and says that all is well',
    seeds: 300,
    from: 29,
  },
  {
    name: 'index-before-sync',
    file: 'packages/io/src/store/log-store.ts',
    find: '    arena.forEachPiece(from, to, this.#writePiece)\n    this.#data.sync()\n',
    replace: '    arena.forEachPiece(from, to, this.#writePiece)\n',
    breaks: 'entries are called durable that were only written',
    seeds: 20,
  },
  {
    name: 'direct-write-forgets-the-block',
    file: 'packages/io/src/files/tail-block.ts',
    find: '    if (inBlock > 0 && this.#end !== position) {\n',
    replace: '    if (inBlock > 0 && this.#end === position) {\n',
    breaks: 'a direct write puts zeros or older bytes in the place of durable entries',
    seeds: 20,
  },
  {
    name: 'start-does-not-write-anew',
    file: 'packages/io/src/store/indexing-scan.ts',
    find: '    this.#data.writeAnew(proven.position, result.end.position)\n',
    replace: '',
    breaks: 'what a failed sync left in the page cache is believed to be on the disk',
    seeds: 300,
    from: 75,
  },
  {
    name: 'restart-in-the-same-term',
    file: `${CORE}state.ts`,
    find: 'this.votedFor = this.term === hardState.term ? hardState.votedFor : null',
    replace: 'this.votedFor = null',
    breaks: 'a restarted node forgets whom it voted for',
    seeds: 5,
  },
  {
    name: 'learner-votes',
    file: `${CORE}candidate.ts`,
    find: 'state.voters) {\n    state.sendWhenSaved({',
    replace: 'state.peers) {\n    state.sendWhenSaved({',
    breaks: 'a candidate wins with the votes of learners',
    seeds: 50,
  },
  {
    name: 'learner-counts',
    file: `${CORE}members.ts`,
    find: 'state.peers.filter(({ id }) => isVoter.get(id) === true)',
    replace: 'state.peers',
    breaks: 'an entry is committed because learners have it',
    seeds: 50,
  },
  {
    name: 'two-changes-at-once',
    file: `${CORE}member-change.ts`,
    find: "  if (state.lists.latest !== null) return 'another change is under way'\n",
    replace: '',
    breaks: 'members change again before the last change is committed',
    seeds: 50,
  },
  {
    name: 'change-before-own-entry',
    file: `${CORE}member-change.ts`,
    find: 'if (state.commitPosition <= state.termStartPosition) {',
    replace: 'if (state.commitPosition < 0) {',
    breaks: 'two leaders make changes that the other does not know (the correction of 2015)',
    seeds: 50,
  },
  {
    name: 'list-outlives-its-entry',
    file: `${CORE}members.ts`,
    find: 'latest !== null && holdsList(state.log, latest) ? latest : committed',
    replace: 'latest ?? committed',
    breaks: 'a list of members still counts when its entry was cut off',
    seeds: 50,
  },
  {
    name: 'list-of-another-entry',
    file: `${CORE}members.ts`,
    find: '  return log.termAt(firstPosition + 1) === term\n',
    replace: '  return log.termAt(firstPosition + 1) >= 0\n',
    breaks: 'a list counts because some other entry is in the place of its own',
    seeds: 50,
  },
  {
    name: 'list-not-saved',
    file: `${CORE}state.ts`,
    find: '...(hasChanged ? { lists } : {})',
    replace: '...(hasChanged && this.term < 0 ? { lists } : {})',
    breaks: 'a restarted node goes by the members in its configuration',
    seeds: 50,
  },
  {
    name: 'entries-before-their-list',
    file: `${CORE}leader.ts`,
    find: 'if (progress.hasList || firstPosition === CONFIGURED) return',
    replace: 'if (firstPosition >= CONFIGURED) return',
    breaks: 'a follower has the entry of a change and does not know the members',
    seeds: 120,
    from: 32,
  },
  {
    name: 'entries-before-any-list',
    file: `${CORE}leader.ts`,
    find: 'progress.hasAnyList ? firstPosition : 0',
    replace: 'firstPosition',
    breaks: 'a node that joins has entries and no list; after a crash it leads a group of its own',
    seeds: 120,
    from: 493,
  },
  {
    name: 'list-counts-when-committed',
    file: `${CORE}members.ts`,
    find: 'latest !== null && holdsList(state.log, latest) ? latest : committed',
    replace: 'latest !== null && state.now < 0 ? latest : committed',
    breaks: 'the old members commit and elect while the new ones do so, too',
    seeds: 50,
  },
  {
    name: 'removed-leader-counts-itself',
    file: `${CORE}member-change.ts`,
    find: "  if (kind === 'remove' && id === selfId) return `${id} leads: hand leadership over first`\n  if (progress === undefined) return",
    replace:
      "  if (kind === 'remove' && id === selfId) return ''\n  if (progress === undefined) return",
    breaks: 'a leader that is no member any more is a part of its majorities',
    seeds: 50,
  },
  {
    name: 'learner-campaigns',
    file: `${CORE}candidate.ts`,
    find: '  if (!state.votes || isRec',
    replace: '  if (isRec',
    breaks: 'a node that has no vote, or was removed, makes itself a leader',
    seeds: 50,
  },
  {
    name: 'empty-disk-votes',
    file: `${CORE}voter.ts`,
    find: '    return state.healing === null\n',
    replace: '    return (state.healing?.term ?? Infinity) > state.term\n',
    breaks: 'a member that has lost its disk elects a leader that lacks what it had acknowledged',
    seeds: 10,
  },
  {
    name: 'follower-rests-too-long',
    file: `${CORE}rest.ts`,
    find: '? Math.floor(electionTicksMin / 2)',
    replace: '? 40 * electionTicksMin',
    breaks: 'an idle follower sleeps through the loss of its leader',
    seeds: 20,
  },
  {
    name: 'leader-rests-too-long',
    file: `${CORE}rest.ts`,
    find: 'Math.min(quietHeartbeatTicks, Math.floor(electionTicksMin / 4))',
    replace: '2 * electionTicksMin',
    breaks: 'an idle leader sends heartbeats so rarely that it loses its office',
    seeds: 20,
  },
]
