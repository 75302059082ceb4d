/**
 * The `logLevel` of a running broker, in shared memory: the broker thread changes it, and every
 * other thread reads it in place.
 */
import { LOG_LEVELS, type LogLevel } from '@ringledger/base'
import type { NodeSettings } from '@ringledger/settings'

type LevelSettings = Pick<NodeSettings, 'logLevel' | 'sharedLevel'>

const DEBUG: number = LOG_LEVELS.indexOf('debug')

export function withSharedLevel<Settings extends LevelSettings>(settings: Settings): Settings {
  const shared = { ...settings, sharedLevel: new Int32Array(new SharedArrayBuffer(4)) }
  publishLevel(shared)
  return shared
}

/** Publishes this thread's level to all threads. */
export function publishLevel({ logLevel, sharedLevel }: LevelSettings): void {
  if (sharedLevel !== undefined) Atomics.store(sharedLevel, 0, LOG_LEVELS.indexOf(logLevel))
}

export function currentLevel({ logLevel, sharedLevel }: LevelSettings): LogLevel {
  return (sharedLevel && LOG_LEVELS[Atomics.load(sharedLevel, 0)]) ?? logLevel
}

/** The test for per-request paths: one load and one comparison. */
export function debugSwitch(settings: LevelSettings): () => boolean {
  const { sharedLevel } = settings
  if (sharedLevel === undefined) return () => settings.logLevel === 'debug'
  return () => sharedLevel[0] === DEBUG
}
