/**
 * The settings with which Apache's files lose messages. Its stock `broker.conf` has one of them,
 * and a file that its broker has rewritten lists all defaults, so perhaps nobody chose them.
 * Invariant: both kinds of migration replace them unless an option keeps them, and say which.
 */

/** The options `--keep-flush` and `--keep-retention`. */
export interface KeptSettings {
  readonly keepFlush?: boolean | undefined
  readonly keepRetention?: boolean | undefined
}

const SAFE_SETTINGS = [
  {
    key: 'flushDiskType',
    safe: 'SYNC_FLUSH',
    apache: 'ASYNC_FLUSH',
    keptBy: 'keepFlush',
    option: '--keep-flush',
    risk: 'a power loss can lose acknowledged messages',
    price: 'Sends now wait for the disk, which costs throughput on a slow one',
  },
  {
    key: 'cleanFileForciblyEnable',
    safe: 'false',
    apache: 'true',
    keptBy: 'keepRetention',
    option: '--keep-retention',
    risk: 'age and a filling disk delete unconsumed messages',
    price: 'A consumer group that nobody runs now fills the disk, and a full disk rejects sends',
  },
] as const

export interface SafeSettings {
  /** The keys to write, with their values. */
  readonly values: Map<string, string>
  readonly notes: string[]
}

/** A key that `current` lacks has Apache's default, which must be written to be kept. */
export function safeSettings(
  current: Readonly<Record<string, string | undefined>>,
  kept: KeptSettings,
): SafeSettings {
  const values = new Map<string, string>()
  const notes: string[] = []
  for (const { key, safe, apache, keptBy, option, risk, price } of SAFE_SETTINGS) {
    if (current[key]?.trim().toLowerCase() === safe.toLowerCase()) continue
    if (kept[keptBy] === true) {
      if (current[key] === undefined) values.set(key, apache)
      notes.push(`${key}=${apache} is kept: ${risk}`)
    } else {
      values.set(key, safe)
      notes.push(
        `the migration sets ${key}=${safe}, because with ${apache}, ${risk}. ${price}. To keep ${apache}, add ${option}`,
      )
    }
  }
  return { values, notes }
}
