/**
 * Why the simulation does not reach some lines: see coverage.ts. A place is a path below
 * `packages`, followed by the functions that are meant; without any, it means all of that path.
 */
export interface Unreached {
  readonly reason: string
  readonly places: readonly string[]
}

export const UNREACHED: readonly Unreached[] = [
  {
    reason: 'ASYNC_FLUSH, which the broker simulation runs',
    places: ['io/src/thread/append', 'io/src/thread/async-flush.ts'],
  },
  {
    reason: 'the real disk, lock, threads, sockets and timer, which the simulation replaces',
    places: [
      'io/src/disk/',
      'io/src/thread/io-launch.ts',
      'io/src/thread/io.worker.ts',
      'engine/src/core/tick-timer.ts',
      'engine/src/core/ledger-core.ts #makeHub peerPort abandon',
    ],
  },
  {
    reason: 'a device that differs from the page cache, which damage.slow.test.ts has',
    places: [
      'io/src/files/device-check.ts',
      'io/src/files/segment-files.ts restoreFromCache',
      'io/src/repair/scrub.ts #checkDevice',
    ],
  },
  {
    reason: 'a file whose time cannot be set, because it belongs to another user',
    places: ['io/src/files/segment-files.ts repairAt'],
  },
  {
    reason: 'commands that use the real file system; the simulation copies a FakeDisk instead',
    places: ['io/src/backup/'],
  },
  {
    reason: 'rejects wrong settings and arguments, which the simulation does not give',
    places: [
      'consensus/src/core/config.ts',
      'consensus/src/core/membership-change.ts rejectionOfMember',
      'consensus/src/entry-writer.ts claim',
      'io/src/files/config.ts',
      'io/src/store/new-group.ts',
      'io/src/store/recovery.ts #checkSegmentBytes',
      'engine/src/core/ledger-core.ts changeMembers',
    ],
  },
  {
    reason: 'halts on a broken guarantee of Raft, which would fail the seed',
    places: ['consensus/src/core/follower.ts follow prefixMatches truncate haltContradicted'],
  },
  {
    reason: 'rejects malformed messages; the simulated network does not change bytes',
    places: [
      'consensus/src/payload-check.ts reject',

      'consensus/src/replica.ts onPeerMessage #onPayload',
    ],
  },
  {
    reason: 'accessors and entry points of the broker, of openLedger and of tools',
    places: [
      'consensus/src/core/log-view.ts spans',
      'consensus/src/core/message-text.ts',
      'consensus/src/raft-debug.ts',
      'consensus/src/core/raft.ts termStartPosition effects preferLeader planHolds',
      'consensus/src/core/raft.ts leaderCommitPosition matchedPosition isVoter heirId isTransferring',
      'consensus/src/entry-writer.ts claimRun sealRun',
      'consensus/src/replica.ts term handingOver committedPosition claimedPosition',
      'consensus/src/replica.ts claimRun sealRun',
      'consensus/src/core/raft.ts #stepLocal',
      'io/src/entries/hole-list.ts positions count',
      'io/src/entries/committed-log-reader.ts',
      'io/src/thread/io-port.ts damageReporter',
      'engine/src/core/witness-duties.ts diskOf',
      'consensus/src/repairer.ts unrepaired isDamaged offer #next',
      'engine/src/core/ledger-core.ts repairs peers check onMessage',
      'engine/src/core/ledger-core.ts sendForeign preferLeader whyNoHeir',
    ],
  },
  {
    reason: 'only brokers write to the reserve of a full disk, and their simulation does',
    places: [
      'consensus/src/core/raft.ts diskLevelOf',
      'engine/src/core/ledger-core.ts trimApplied',
      'io/src/store/log-store.ts committedPosition',
      'io/src/thread/io-agent.ts #removeOutOfTurn #upkeep',
      'io/src/thread/space-watch.ts fits releaseForElection',
      'io/src/files/ballast.ts',
    ],
  },
  {
    reason: 'stores of Apache or of 0.1.0, which test/upgrade opens',
    places: ['io/src/files/hard-state.ts open', 'consensus/src/core/founding.ts proposeGroupId'],
  },
  {
    reason: 'settings that the simulation leaves at their defaults: disk ratios, scrub rate',
    places: ['io/src/store/log-store.ts usedRatio', 'io/src/thread/io-maintenance.ts step'],
  },
  {
    reason: 'the hub rejects a foreign peer before the core sees it; traces and the search do not',
    places: ['consensus/src/core/raft.ts #onConnected'],
  },
  {
    reason: 'two candidates would have to draw the same random number',
    places: ['consensus/src/core/voter.ts takesPrecedence'],
  },
  {
    reason: 'backpressure that needs a longer stall, or more load, than a seed has',
    places: [
      'consensus/src/replicator.ts tick #pump #postpone',
      'io/src/thread/io-agent.ts #hold',
      'io/src/thread/io-client.ts #sendOrKeepWrite #wait',
    ],
  },
  {
    reason: 'missing files, or more corruption in one place than single bit flips cause',
    places: [
      'consensus/src/repairer.ts onRepaired',
      'io/src/entries/check-entries.ts checkEntries',
      'io/src/entries/entry-locator.ts byIndex #walkTo #startBefore #step findFirst',
      'io/src/entries/hole-list.ts endingAt remove',
      'io/src/entries/holes.ts findHole holeBefore',
      'io/src/entries/log-file-reader.ts range',
      'io/src/files/index-table.ts firstOfTerm namesAnyFrom',
      'io/src/files/lost-file.ts open',
      'io/src/files/recovered.ts rejectCorruption',
      'io/src/files/segment-files.ts load #checkLengths #reject',
      'io/src/files/slot-file.ts rejectLost',
      'io/src/repair/entry-repair.ts judgeByNextEntry',
      'io/src/repair/scrub.ts #goodEntryBefore #nextKnownEntry #tail',
      'io/src/store/log-store.ts #endAt',
      'io/src/store/recovery.ts run #findLog #spans #corrupt #scanWithHoles',
      'io/src/thread/io-maintenance.ts #check',
    ],
  },
  {
    reason: 'a bit flip in padding or in the first header of a log, which few seeds hit',
    places: [
      'io/src/repair/padding-repair.ts fill',
      'io/src/repair/scrub.ts #reportPadding #corrupt',
      'io/src/store/recovery.ts #firstEntry',
    ],
  },
  {
    reason: 'a bit flip in an entry that only the leader has, which few seeds hit',
    places: [
      'consensus/src/core/healing.ts onStalled',
      'consensus/src/core/raft.ts #stepLocal',
      'consensus/src/replicator.ts #waitForRepair',
    ],
  },
  {
    reason: 'stores that an operator has mixed up, which the simulated one does not do',
    places: [
      'consensus/src/core/blocked.ts describeBlock',
      'consensus/src/core/identity.ts identityConflict',
      'consensus/src/core/witness.ts haltIfOtherRole',
      'consensus/src/replica.ts #haltsAtOtherHistory',
      'io/src/store/incarnation.ts rejectOtherRole',
    ],
  },
  {
    reason: 'rethrows an error that does not come from the disk',
    places: ['engine/src/core/witness-duties.ts unlessFailed'],
  },
  {
    reason: 'a combination of faults that no drill provokes, and that 200 seeds can miss',
    places: [
      'consensus/src/core/founding.ts proposeGroupId',
      'consensus/src/core/membership-change.ts rejectionOfWitnesses',
      'consensus/src/core/transfer.ts startTransfer',
      'consensus/src/core/witness.ts passLeadership describeWait',
      'io/src/entries/term-spans.ts termBehind',
      'io/src/store/log-store.ts #repairSlots',
      'io/src/thread/io-agent.ts #probe',
    ],
  },
  {
    reason: 'a log start inside of a segment; leaders trim whole segments',
    places: ['io/src/store/log-reset.ts resetLog'],
  },
  {
    reason: 'a truncation of committed entries, which only a tool asks for',
    places: ['io/src/store/log-store.ts truncate'],
  },
  {
    reason: 'a coincidence within one turn or one round trip, too rare for some hundred seeds',
    places: [
      'consensus/src/core/admission.ts meetPeer',
      'consensus/src/core/candidate.ts onVoteReply',
      'consensus/src/core/log-view.ts findConflict',
      'consensus/src/repairer.ts forget #serve',
      'consensus/src/replica.ts #truncate',
      'consensus/src/replicator.ts #pumpFromFile',
      'io/src/entries/log-file-reader.ts #readBlocks',
      'io/src/thread/io-agent.ts #mayOvertake',
      'engine/src/core/ledger-core.ts #watchTransfer',
    ],
  },
]
