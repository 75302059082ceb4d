/** Bugs in Raft, the log and the engine, which show what single lines are for. */
import { type Bug, bugSet } from '../bug.ts'

export const LOG: Bug[] = bugSet('log', { oracle: 'log' }, [
  {
    name: 'vote-before-sync',
    breaks: 'a vote leaves before it is synced; after a crash the node votes again',
    seeds: 5,
    edits: [
      [
        'packages/consensus/src/core/voter.ts',
        "state.sendWhenSaved({\n    type: 'voteReply'",
        "state.send({\n    type: 'voteReply'",
      ],
    ],
  },
  {
    name: 'ack-before-sync',
    breaks: 'a follower acknowledges entries that its disk does not have',
    seeds: 5,
    edits: [
      [
        'packages/consensus/src/core/follower.ts',
        '      state.durablePosition,\n      state.verifiedEnd,\n',
        '      state.verifiedEnd,\n',
      ],
    ],
  },
  {
    name: 'ack-unverified',
    breaks: 'a follower acknowledges a tail that it never compared with the leader',
    seeds: 50,
    edits: [
      [
        'packages/consensus/src/core/follower.ts',
        '      state.durablePosition,\n      state.verifiedEnd,\n',
        '      state.durablePosition,\n',
      ],
      ['packages/consensus/src/core/follower.ts', 'accepted ? endPosition', 'false ? endPosition'],
    ],
  },
  {
    name: 'leader-counts-unsynced',
    breaks: 'a leader counts itself for entries that its own disk does not have',
    seeds: 5,
    edits: [
      [
        'packages/consensus/src/core/leader.ts',
        'reachedIf(state, state.durablePosition)',
        'reachedIf(state, state.log.endPosition)',
      ],
    ],
  },
  {
    name: 'commit-old-term',
    breaks: 'entries of older terms are committed by counting (Raft, figure 8)',
    seeds: 200,
    edits: [
      [
        'packages/consensus/src/core/leader.ts',
        'if (reached <= state.termStartPosition || reached <= state.commitPosition) return',
        'if (reached <= state.commitPosition) return',
      ],
    ],
  },
  {
    name: 'commit-beyond-own-log',
    breaks: 'a follower believes a commit position for entries that are not the leader’s',
    seeds: 200,
    edits: [
      [
        'packages/consensus/src/core/follower.ts',
        'Math.max(state.commitPosition, Math.min(message.commitPosition, state.verifiedEnd))',
        'Math.max(state.commitPosition, Math.min(message.commitPosition, state.log.endPosition))',
      ],
    ],
  },
  {
    name: 'no-pre-vote',
    breaks: 'a node that was away raises terms and deposes a healthy leader',
    seeds: 20,
    edits: [
      [
        'packages/consensus/src/core/candidate.ts',
        'startPreVote(state, timeoutReason(state))',
        'campaign(state, false, timeoutReason(state))',
      ],
    ],
  },
  {
    name: 'no-check-quorum',
    breaks: 'a leader that hears nobody stays leader and keeps the group from another',
    seeds: 20,
    edits: [
      [
        'packages/consensus/src/core/raft.ts',
        'if (!hasActiveQuorum(state)) {',
        'if (false as boolean) {',
      ],
    ],
  },
  {
    name: 'read-without-round',
    breaks: 'a leader that was replaced answers reads from an old commit position',
    seeds: 200,
    edits: [
      [
        'packages/consensus/src/core/leader.ts',
        `state.reads.add(id, state.commitPosition)) {
    state.effects.reads.push({ id, position: -1 })`,
        `state.effects.reads.push({ id, position: state.commitPosition }) < 0) {
    state.effects.reads.push({ id, position: -1 })`,
      ],
    ],
  },
  {
    name: 'vote-for-longer-log',
    breaks: 'a long tail of an old term wins an election over what is committed',
    seeds: 200,
    edits: [
      [
        'packages/consensus/src/core/log-view.ts',
        'if (lastTerm !== this.lastTerm) return lastTerm > this.lastTerm\n',
        'if (lastTerm === -2) return lastTerm > this.lastTerm\n',
      ],
    ],
  },
  {
    name: 'vote-for-any-log',
    breaks: 'a node wins an election that lacks what is committed',
    seeds: 50,
    edits: [
      [
        'packages/consensus/src/core/log-view.ts',
        'if (lastTerm !== this.lastTerm) return lastTerm > this.lastTerm\n',
        'if (lastTerm > -2) return true\n',
      ],
    ],
  },
  {
    name: 'votes-twice',
    breaks: 'two candidates get the same vote of one term',
    seeds: 50,
    edits: [
      [
        'packages/consensus/src/core/voter.ts',
        '  if (state.votedFor !== null && state.votedFor !== message.from) return VoteRefusal.alreadyVoted\n',
        '',
      ],
    ],
  },
  {
    name: 'vote-not-kept',
    breaks: 'a restarted node votes once more in a term in which it has voted',
    seeds: 10,
    edits: [
      [
        'packages/io/src/files/hard-state.ts',
        '    if (state === SlotFileState.VALID) this.#current = decode(payload)\n',
        '    if (state === SlotFileState.VALID) this.#current = { ...decode(payload), votedFor: null }\n',
      ],
    ],
  },
  {
    name: 'hard-state-not-synced',
    breaks: 'term and vote are called saved and lie in the page cache only',
    seeds: 20,
    edits: [
      [
        'packages/io/src/files/slot-file.ts',
        '      this.#write(file, payload)\n      file.sync()\n',
        '      this.#write(file, payload)\n',
      ],
    ],
  },
  {
    name: 'hard-state-one-slot',
    breaks: 'the only copy of term and vote is overwritten in place, and a torn write loses it',
    seeds: 200,
    edits: [
      [
        'packages/io/src/files/slot-file.ts',
        `file.writeAt(this.#slot, 0, SLOT_BYTES, this.#next * SLOT_BYTES)
    this.#next = 1 - this.#next`,
        'file.writeAt(this.#slot, 0, SLOT_BYTES, 0)',
      ],
    ],
  },
  {
    name: 'truncation-not-zeroed',
    breaks: 'a tail that was cut off stays in the file and is found by a later start',
    seeds: 300,
    edits: [
      [
        'packages/io/src/files/segment-files.ts',
        '    file.setLength(position - keep)\n    file.setLength(this.segmentBytes)\n',
        '',
      ],
    ],
  },
  {
    name: 'tail-without-checksum',
    breaks: 'a torn entry in the tail is taken for whole',
    seeds: 300,
    edits: [
      [
        'packages/protocol/src/dledger/entry-scan.ts',
        "if (found !== 'ok' || expected.previousChainCrc !== undefined) return found",
        `if (found === 'bodyCrc' || found === 'chainCrc') return 'ok'
    if (found !== 'ok' || expected.previousChainCrc !== undefined) return found`,
      ],
    ],
  },
  {
    name: 'chain-not-continued',
    breaks: 'an entry does not seal the history before it, so that any stale one seems to follow',
    seeds: 2,
    edits: [
      [
        'packages/consensus/src/entry-writer.ts',
        'this.#sealer.seal(this.#claimedOffset, this.#end.lastChainCrc)',
        'this.#sealer.seal(this.#claimedOffset, 0)',
      ],
    ],
  },
  {
    name: 'prefix-not-compared',
    breaks: 'a follower lays entries behind a tail that is not the leader’s',
    seeds: 50,
    edits: [
      [
        'packages/consensus/src/core/follower.ts',
        '  if (ownTerm === prevTerm) return true\n',
        '  if (ownTerm >= -1) return true\n',
      ],
    ],
  },
  {
    name: 'failed-sync-is-good',
    breaks: 'a failed fdatasync is repeated, which writes nothing and says that all is well',
    seeds: 300,
    edits: [
      [
        'packages/io/src/files/segment-files.ts',
        '    for (const base of this.#unsynced) this.#file(base).sync()\n    this.#unsynced.length = 0\n',
        '    for (const base of this.#unsynced) {\n      try {\n        this.#file(base).sync()\n      } catch {\n        this.#file(base).sync()\n      }\n    }\n    this.#unsynced.length = 0\n',
      ],
    ],
  },
  {
    name: 'index-before-sync',
    breaks: 'entries are called durable that were only written',
    seeds: 20,
    edits: [
      [
        'packages/io/src/store/log-store.ts',
        '    else this.#data.noteWritten(from, to)\n    this.#data.sync()\n',
        '    else this.#data.noteWritten(from, to)\n',
      ],
    ],
  },
  {
    name: 'direct-write-forgets-the-block',
    breaks: 'a direct write puts zeros or older bytes in the place of durable entries',
    seeds: 20,
    edits: [
      [
        'packages/io/src/files/tail-block.ts',
        '    if (inBlock > 0 && this.#end !== position) {\n',
        '    if (inBlock > 0 && this.#end === position) {\n',
      ],
    ],
  },
  {
    name: 'start-does-not-write-anew',
    breaks: 'what a failed sync left in the page cache is believed to be on the disk',
    seeds: 300,
    edits: [
      [
        'packages/io/src/store/indexing-scan.ts',
        '    this.#data.rewrite(proven.position, result.end.position)\n',
        '',
      ],
    ],
  },
  {
    name: 'restart-in-the-same-term',
    breaks: 'a restarted node forgets whom it voted for',
    seeds: 5,
    edits: [
      [
        'packages/consensus/src/core/state.ts',
        'this.votedFor = this.term === hardState.term ? hardState.votedFor : null',
        'this.votedFor = null',
      ],
    ],
  },
  {
    name: 'learner-votes',
    breaks: 'a candidate wins with the votes of learners',
    seeds: 50,
    edits: [
      [
        'packages/consensus/src/core/candidate.ts',
        'state.voters) {\n    state.sendWhenSaved({',
        'state.peers) {\n    state.sendWhenSaved({',
      ],
    ],
  },
  {
    name: 'learner-counts',
    breaks: 'an entry is committed because learners have it',
    seeds: 50,
    edits: [
      [
        'packages/consensus/src/core/membership.ts',
        'state.peers.filter(({ id }) => isVoter.get(id) === true)',
        'state.peers',
      ],
    ],
  },
  {
    name: 'two-changes-at-once',
    breaks: 'members change again before the last change is committed',
    seeds: 50,
    edits: [
      [
        'packages/consensus/src/core/membership-change.ts',
        "  if (state.lists.latest !== null) return 'another membership change is in progress'\n",
        '',
      ],
    ],
  },
  {
    name: 'change-before-own-entry',
    breaks: 'two leaders make changes that the other does not know (the correction of 2015)',
    seeds: 50,
    edits: [
      [
        'packages/consensus/src/core/membership-change.ts',
        'if (state.commitPosition <= state.termStartPosition) {',
        'if (state.commitPosition < 0) {',
      ],
    ],
  },
  {
    name: 'list-outlives-its-entry',
    breaks: 'a list of members still counts when its entry was cut off',
    seeds: 50,
    edits: [
      [
        'packages/consensus/src/core/membership.ts',
        'latest !== null && holdsList(state.log, latest) ? latest : committed',
        'latest ?? committed',
      ],
    ],
  },
  {
    name: 'list-of-another-entry',
    breaks: 'a list counts because some other entry is in the place of its own',
    seeds: 50,
    edits: [
      [
        'packages/consensus/src/core/membership.ts',
        '  return log.termAt(firstPosition + 1) === term\n',
        '  return log.termAt(firstPosition + 1) >= 0\n',
      ],
    ],
  },
  {
    name: 'list-not-saved',
    breaks: 'a restarted node goes by the members in its configuration',
    seeds: 50,
    edits: [
      [
        'packages/consensus/src/core/state.ts',
        '...(hasChanged ? { lists } : {})',
        '...(hasChanged && this.term < 0 ? { lists } : {})',
      ],
    ],
  },
  {
    name: 'entries-before-their-list',
    breaks: 'a follower has the entry of a change and does not know the members',
    seeds: 120,
    edits: [
      [
        'packages/consensus/src/core/leader.ts',
        'if (progress.hasList || firstPosition === CONFIGURED) return',
        'if (firstPosition >= CONFIGURED) return',
      ],
    ],
  },
  {
    name: 'entries-before-any-list',
    breaks: 'a node that joins has entries and no list; after a crash it leads a group of its own',
    seeds: 120,
    edits: [
      [
        'packages/consensus/src/core/leader.ts',
        'progress.hasAnyList ? firstPosition : 0',
        'firstPosition',
      ],
    ],
  },
  {
    name: 'list-counts-when-committed',
    breaks: 'the old members commit and elect while the new ones do so, too',
    seeds: 50,
    edits: [
      [
        'packages/consensus/src/core/membership.ts',
        'latest !== null && holdsList(state.log, latest) ? latest : committed',
        'latest !== null && state.now < 0 ? latest : committed',
      ],
    ],
  },
  {
    name: 'removed-leader-counts-itself',
    breaks: 'a leader that is no member any more is a part of its majorities',
    seeds: 50,
    edits: [
      [
        'packages/consensus/src/core/membership-change.ts',
        "  if (kind !== 'promote' && id === selfId) return `${id} is the leader: transfer leadership first`\n  if (progress === undefined) return",
        "  if (kind !== 'promote' && id === selfId) return ''\n  if (progress === undefined) return",
      ],
      [
        'packages/consensus/src/core/membership-change.ts',
        'state.peer(change.id) as Progress',
        'state.peer(change.id) ?? state.config',
      ],
    ],
  },
  {
    name: 'learner-campaigns',
    breaks: 'a node that has no vote, or was removed, makes itself a leader',
    seeds: 50,
    edits: [
      ['packages/consensus/src/core/candidate.ts', '  if (!state.votes || isRec', '  if (isRec'],
    ],
  },
  {
    name: 'empty-disk-votes',
    breaks: 'a member that has lost its disk elects a leader that lacks what it had acknowledged',
    seeds: 50,
    edits: [
      [
        'packages/consensus/src/core/voter.ts',
        '    return state.healing === null\n',
        '    return (state.healing?.term ?? Infinity) > state.term\n',
      ],
    ],
  },
  {
    name: 'follower-rests-too-long',
    breaks: 'an idle follower sleeps through the loss of its leader',
    seeds: 20,
    edits: [
      [
        'packages/consensus/src/core/quiescence.ts',
        '? Math.floor(electionTicksMin / 2)',
        '? 40 * electionTicksMin',
      ],
    ],
  },
  {
    name: 'leader-rests-too-long',
    breaks: 'an idle leader sends heartbeats so rarely that it loses its office',
    seeds: 100,
    edits: [
      [
        'packages/consensus/src/core/quiescence.ts',
        'Math.min(quietHeartbeatTicks, Math.floor(electionTicksMin / 4))',
        '2 * electionTicksMin',
      ],
    ],
  },
  {
    name: 'install-forgets-members',
    breaks:
      'a follower whose log is reset drops a committed configuration, and later leads without it',
    seeds: 200,
    edits: [
      [
        'packages/consensus/src/core/leader.ts',
        '    ...(committed.firstPosition === CONFIGURED ? {} : { committed }),\n',
        '',
      ],
    ],
  },
  {
    name: 'restored-log-outvoted',
    breaks: 'the empty replicas of a forced group elect a leader before they have the log',
    seeds: 200,
    edits: [
      [
        'packages/consensus/src/core/founding.ts',
        'if (isRestoring(state)) return state.voteCount',
        'if (isRestoring(state) && isFounding(state)) return state.voteCount',
      ],
    ],
  },
  {
    name: 'first-node-founds-again',
    breaks: 'the first replica of a group that has grown loses its disk, and leads alone',
    seeds: 200,
    edits: [
      [
        'packages/consensus/src/core/founding.ts',
        '  if (listens && state.now < state.config.foundingListenTicks) return true\n',
        '',
      ],
    ],
  },
  {
    name: 'slot-believed-unsynced',
    breaks: 'a start overwrites the only durable copy of term and vote, and both are torn',
    seeds: 200,
    edits: [
      [
        'packages/io/src/files/slot-file.ts',
        '    this.#makeDurable(this.#file, 1 - this.#next)\n',
        '',
      ],
    ],
  },
  {
    name: 'foreign-store-accepted',
    breaks: 'the store of another group runs as a replica of this one',
    seeds: 200,
    edits: [
      [
        'packages/consensus/src/core/identity.ts',
        '  if (ours.groupCommitted && theirs.groupCommitted) {\n',
        '  if (ours.groupCommitted && theirs.groupId === undefined) {\n',
      ],
    ],
  },
  {
    name: 'copy-not-recognized',
    breaks: 'a replica that was put back to a backup votes as if it had forgotten nothing',
    seeds: 200,
    edits: [
      [
        'packages/io/src/store/incarnation.ts',
        'before.origin.fingerprint !== origin.fingerprint',
        'origin.fingerprint === undefined',
      ],
    ],
  },
  {
    name: 'relocation-not-recognized',
    breaks: 'a clone at other addresses takes itself for the original group',
    seeds: 200,
    edits: [
      [
        'packages/io/src/store/incarnation.ts',
        'lists !== undefined && isRelocated(',
        'lists === null && isRelocated(',
      ],
    ],
  },
  {
    name: 'new-disk-counts',
    breaks: 'a leader counts a disk that it has not admitted',
    seeds: 200,
    edits: [
      [
        'packages/consensus/src/core/identity.ts',
        '  if (theirs === undefined) return true\n  return theirs.standing',
        '  if (state.role === Role.leader || theirs === undefined) return true\n  return theirs.standing',
      ],
    ],
  },
  {
    name: 'new-disk-confirms-reads',
    breaks: 'a deposed leader has its reads confirmed by a replica that was emptied meanwhile',
    seeds: 200,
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
    breaks: 'a deposed leader has its reads confirmed by learners',
    seeds: 200,
    edits: [
      [
        'packages/consensus/src/core/leader.ts',
        'state.reads.confirm(majorityReached(scratch), state',
        'state.reads.confirm(majorityReached(Float64Array.of(state.round, ...state.peers.map((peer) => (counts(state, peer.id) ? peer.ackedRound : -1)))), state',
      ],
    ],
  },
  {
    name: 'install-forgets-old-end',
    breaks: 'a follower whose log was reset votes before it has everything back',
    seeds: 200,
    edits: [
      [
        'packages/consensus/src/core/follower.ts',
        'lost.untilPosition, state.log.endPosition, firstPosition',
        'lost.untilPosition, firstPosition',
      ],
    ],
  },
  {
    name: 'recovery-not-saved',
    breaks: 'a replica on a new disk forgets at a restart that its group exists',
    seeds: 200,
    edits: [['packages/consensus/src/replica.ts', '      storage.learns?.(learns)\n', '']],
  },
  {
    name: 'admitted-on-old-commit',
    breaks: 'a new disk is admitted on a commit from before the leader met it',
    seeds: 200,
    edits: [
      [
        'packages/consensus/src/core/admission.ts',
        'if (untilPosition > admitAfterPosition) {',
        'if (untilPosition > 0) {',
      ],
    ],
  },
  {
    name: 'reset-keeps-repairs',
    breaks: 'a replica asks for ever for a corrupt entry that a reset of its log has deleted',
    seeds: 200,
    edits: [
      [
        'packages/engine/src/core/ledger-core.ts',
        'forget(truncated.endPosition, replica.raft.status().firstPosition)',
        'forget(truncated.endPosition)',
      ],
    ],
  },
  {
    name: 'floor-ignores-follower',
    breaks: 'a witness deletes entries that a data replica lacks',
    from: 500_000,
    seeds: 3,
    edits: [
      ['packages/consensus/src/core/witness.ts', 'if (!isWitness) floor =', 'if (false) floor ='],
    ],
  },
  {
    name: 'witness-resets-replica',
    breaks: 'a witness that leads deletes the log of a data replica',
    from: 500_000,
    seeds: 60,
    edits: [
      [
        'packages/consensus/src/core/witness.ts',
        'return !state.config.isWitness || progress.isWitness',
        'return true',
      ],
    ],
  },
  {
    name: 'witness-inherits',
    breaks: 'a leader whose disk fails transfers leadership to a witness',
    from: 500_000,
    seeds: 40,
    edits: [
      [
        'packages/consensus/src/core/transfer.ts',
        'mayLead(state, voter)',
        'voter.connected && counts(state, voter.id)',
      ],
    ],
  },
  {
    name: 'witness-keeps-leadership',
    breaks: 'no data replica leads after a witness has won',
    from: 500_000,
    seeds: 5,
    edits: [
      [
        'packages/consensus/src/core/witness.ts',
        'if (heir !== undefined) startTransfer(state, heir.id)',
        'if (heir !== undefined) return',
      ],
    ],
  },
  {
    name: 'witness-keeps-log',
    breaks: 'a witness deletes segments only once in a term',
    from: 500_000,
    seeds: 5,
    edits: [
      [
        'packages/engine/src/core/witness-duties.ts',
        'if (position <= this.#segmentPosition) return',
        'if (position <= this.#segmentPosition || this.#segmentPosition > 0) return',
      ],
    ],
  },
  {
    name: 'last-copy-removed',
    breaks: 'a removal leaves one data replica beside a witness',
    from: 500_000,
    seeds: 20,
    edits: [['packages/consensus/src/core/membership-change.ts', 'isWitness || isForced', 'true']],
  },
  {
    name: 'uncommitted-shown',
    breaks: "a leader's readers see entries that no majority has",
    seeds: 10,
    edits: [
      [
        'packages/consensus/src/replica.ts',
        'Math.min(this.#committed, ownEnd,',
        'Math.min(readsUnsynced ? ownEnd : this.#committed, ownEnd,',
      ],
    ],
  },
  {
    name: 'library-shows-unsynced',
    breaks: 'readers that rely on the local files see entries that are not there',
    seeds: 20,
    edits: [
      [
        'packages/engine/src/core/ledger-core.ts',
        'this.#hooks.mayReadUnsynced?.() === true',
        'true',
      ],
    ],
  },
  {
    name: 'full-disk-shows-unsynced',
    breaks: 'readers get ahead of a log that cannot grow, and can never save their progress',
    seeds: 200,
    edits: [
      [
        'packages/engine/src/core/ledger-core.ts',
        '() => !this.health.isDiskFull && this.#hooks',
        '() => this.#hooks',
      ],
    ],
  },
  {
    name: 'readers-await-own-sync',
    breaks: "committed entries wait for the leader's disk",
    seeds: 200,
    edits: [
      [
        'packages/consensus/src/replica.ts',
        'readsUnsynced ? this.#publishedEnd : this.#durable',
        'this.#durable',
      ],
    ],
  },
  {
    name: 'slow-disk-unnoticed',
    breaks: 'a leader whose disk hangs stays',
    seeds: 200,
    edits: [
      [
        'packages/engine/src/core/own-health.ts',
        'Math.max(diskMs, thread.lagMs, dispatchMs',
        'Math.max(thread.lagMs, dispatchMs',
      ],
    ],
  },
  {
    name: 'stuck-thread-unnoticed',
    breaks: 'a leader with a stuck thread stays for as long as a busy one',
    seeds: 200,
    edits: [
      [
        'packages/engine/src/core/own-health.ts',
        'owner?.slowestThread(nowMs) ?? NO_THREAD',
        '{ ...owner?.slowestThread(nowMs), ...NO_THREAD }',
      ],
    ],
  },
  {
    name: 'degraded-leader-stays',
    breaks: 'a leader that knows that it cannot serve does not transfer leadership',
    seeds: 200,
    edits: [
      [
        'packages/consensus/src/core/placement.ts',
        'if (own === undefined) return NEVER',
        "if (own !== 'disk_full') return NEVER",
      ],
    ],
  },
  {
    name: 'idle-replica-stays-degraded',
    breaks: 'no time passes for an idle follower, so it never recovers',
    seeds: 200,
    edits: [
      ['packages/engine/src/core/ledger-core.ts', '    this.health.advance(ticks * TICK_MS)\n', ''],
    ],
  },
  {
    name: 'arriving-bytes-ignored',
    breaks: 'a large entry on a narrow link deposes a healthy leader',
    seeds: 200,
    edits: [
      ['packages/engine/src/core/ledger-core.ts', 'this.replica.onReceiving(id, arrivedBytes)', ''],
    ],
  },
  {
    name: 'arriving-bytes-not-acknowledged',
    breaks: 'a leader that sends a large entry hears no majority, and steps down',
    seeds: 200,
    edits: [['packages/consensus/src/core/arriving-bytes.ts', '  acknowledge(state)\n', '']],
  },
  {
    name: 'late-vote-ignored',
    breaks: 'a vote that takes longer to sync than a candidate waits elects nobody',
    seeds: 200,
    edits: [
      [
        'packages/consensus/src/core/candidate.ts',
        'state.role === Role.candidate || state.voteResponses.size > 0',
        'state.role === Role.candidate',
      ],
    ],
  },
  {
    name: 'pre-vote-while-saving',
    breaks: 'each new term voids the vote that a slow disk is still saving',
    seeds: 200,
    edits: [['packages/consensus/src/core/voter.ts', '  if (state.isSaving) return\n', '']],
  },
  {
    name: 'preferred-returns-at-once',
    breaks: 'an unstable preferred replica keeps taking the leadership back',
    seeds: 200,
    edits: [['packages/consensus/src/core/placement.ts', 'STABLE_SECONDS[step] as number', '1']],
  },
])
