/** The retention settings of `broker-keys.ts`: when old messages are deleted. */
import { booleanSetting, integerSetting, type Setting, textSetting } from '@ringledger/base'
import { checkHours } from './value-checks.ts'

/** Java's `Integer.MAX_VALUE`: RocketMQ must be able to read the value. */
const MAX_INT = 2_147_483_647

/** Whether retention spares unconsumed messages, pending dead letters and open transactions. */
export function keepsUnconsumed(settings: {
  readonly cleanFileForciblyEnable: boolean
  readonly deleteUnconsumedEnable: boolean
}): boolean {
  return !settings.cleanFileForciblyEnable && !settings.deleteUnconsumedEnable
}

export class RetentionSchema {
  readonly fileReservedTime: Setting<number> = integerSetting({
    doc: 'The period for replays: a log segment expires this long after its last write (the modification time of its file), and is deleted once its messages are consumed. The newest segments are never deleted.',
    unit: 'hours',
    defaultValue: 72,
    min: 0,
    max: 1_000_000,
    isLive: true,
  })
  readonly deleteWhen: Setting<string> = textSetting({
    doc: 'Hours of the day, in local time, at which expired segments are deleted, separated by ";".',
    defaultValue: '04',
    check: checkHours,
    isLive: true,
  })
  readonly diskMaxUsedSpaceRatio: Setting<number> = integerSetting({
    doc: 'Above this disk usage, expired segments are deleted at any hour.',
    unit: 'percent',
    defaultValue: 75,
    min: 10,
    max: 95,
    takesNearest: true,
    isLive: true,
  })
  readonly diskSpaceCleanForciblyRatio: Setting<number> = integerSetting({
    doc: 'With cleanFileForciblyEnable, the oldest segments are deleted above this disk usage, even if they are neither expired nor consumed. A replica whose disk was full accepts sends again at this value.',
    unit: 'percent',
    defaultValue: 85,
    min: 30,
    max: 85,
    takesNearest: true,
  })
  readonly diskSpaceWarningLevelRatio: Setting<number> = integerSetting({
    doc: 'Above this disk usage, sends are rejected with code 14 and leadership moves to a follower with more space.',
    unit: 'percent',
    defaultValue: 90,
    min: 35,
    max: 90,
    takesNearest: true,
  })
  readonly cleanFileForciblyEnable: Setting<boolean> = booleanSetting({
    doc: 'true: as in Apache RocketMQ, unconsumed messages are deleted when they expire, and earlier above diskSpaceCleanForciblyRatio. false: a full disk rejects sends instead.',
    defaultValue: false,
    isLive: true,
  })
  readonly deleteUnconsumedEnable: Setting<boolean> = booleanSetting({
    doc: 'true: expired segments are deleted even if they have unconsumed messages, pending dead letters or open transactions.',
    defaultValue: false,
    isLive: true,
  })
  readonly cleanResourceInterval: Setting<number> = integerSetting({
    doc: 'Interval between retention checks. The first check runs 6 intervals after the start.',
    unit: 'ms',
    defaultValue: 10_000,
    min: 100,
    max: MAX_INT,
    takesNearest: true,
    isLive: true,
  })
  readonly deleteCommitLogFilesInterval: Setting<number> = integerSetting({
    doc: 'Pause between the deletion of two log segments.',
    unit: 'ms',
    defaultValue: 100,
    min: 0,
    max: MAX_INT,
    takesNearest: true,
    isLive: true,
  })
  readonly deleteConsumeQueueFilesInterval: Setting<number> = integerSetting({
    doc: 'Pause between the deletion of two consume queue files.',
    unit: 'ms',
    defaultValue: 100,
    min: 0,
    max: MAX_INT,
    takesNearest: true,
    isLive: true,
  })
  readonly deleteFileBatchMax: Setting<number> = integerSetting({
    doc: 'Maximum number of log segments that one retention check deletes.',
    defaultValue: 10,
    min: 1,
    max: 1_000_000,
    takesNearest: true,
    isLive: true,
  })
  readonly destroyMapedFileIntervalForcibly: Setting<number> = integerSetting({
    doc: 'Has no effect: a reader can finish a deleted file, and does not delay its deletion.',
    unit: 'ms',
    defaultValue: 120_000,
    min: 0,
    max: MAX_INT,
    takesNearest: true,
  })
}
