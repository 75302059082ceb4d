/**
 * Changes settings while a server runs. Invariants: a change is accepted or rejected exactly as the
 * same lines in the configuration file would be. It is either saved to that file, or the
 * administrator is told that it lasts only until a restart.
 */
import { readFileSync } from 'node:fs'
import { onDisk, rewriteFile } from '../system/file-io.ts'
import {
  type ConfigEntry,
  type ConfigRemark,
  type ConfigRemarks,
  formatSettings,
  readSettings,
  type Setting,
  type SettingsSchema,
} from './config-schema.ts'
import { withValues } from './properties-file.ts'

/** The source of the server's settings at its next start. */
export interface ConfigOrigin {
  /** Absent: it runs without a file. */
  readonly configFile?: string
  /** Settings that stand on the command line, which counts more than the file. */
  readonly commandLineKeys: readonly string[]
}

/** The outcome of a change, with a message for the administrator. */
export interface Change {
  /** `kept`: the change persists across restarts. */
  readonly result: 'refused' | 'kept' | 'until restart'
  readonly text: string
}

export interface ReadChange<T> extends ConfigRemarks {
  /** The values that the entries set. */
  readonly values: Partial<T>
  /** The same as text. */
  readonly texts: ReadonlyMap<string, string>
}

/** Keys of the settings that may change. */
export function liveKeys(schema: object): string[] {
  const settings = Object.entries(schema) as [string, Setting<unknown>][]
  return settings.filter(([, { isLive }]) => isLive).map(([key]) => key)
}

export function readChange<T extends object>(
  schema: SettingsSchema<T>,
  entries: readonly ConfigEntry[],
): ReadChange<T> {
  const { values, lines, problems, warnings } = readSettings(schema, entries, new Set())
  const all = formatSettings(schema, values)
  const keys = [...lines.keys()] as (keyof T & string)[]
  return {
    values: Object.fromEntries(keys.map((key) => [key, values[key]])) as Partial<T>,
    texts: new Map(keys.map((key) => [key, all.get(key) ?? ''])),
    problems,
    warnings,
  }
}

export function rejection(problems: readonly ConfigRemark[]): Change {
  return { result: 'refused', text: problems.map(({ message }) => message).join('; ') }
}

/** Writes a change into the server's file, of which everything else stays as it is. */
export function keepChange(
  { texts, warnings }: Pick<ReadChange<unknown>, 'texts' | 'warnings'>,
  origin: ConfigOrigin,
): Change {
  const pairs = [...texts].map((pair) => pair.join('=')).join(', ')
  const obstacle = save(texts, origin)
  const text =
    obstacle === undefined
      ? `${pairs}, now and in ${origin.configFile}`
      : `${pairs} until the next start: ${obstacle}`
  return {
    result: obstacle === undefined ? 'kept' : 'until restart',
    text: [...warnings.map(({ message }) => message), text].join('; '),
  }
}

/** Returns why the next start will not have the values. */
function save(
  texts: ReadonlyMap<string, string>,
  { configFile, commandLineKeys }: ConfigOrigin,
): string | undefined {
  const fixed = commandLineKeys.filter((key) => texts.has(key)).join(', ')
  const reason = fixed === '' ? undefined : `the command line sets ${fixed}; change it there too`
  if (configFile === undefined) return reason ?? 'the server runs without a configuration file (-c)'
  try {
    const before = onDisk(`read of ${configFile}`, () => readFileSync(configFile))
    const after = withValues(before, texts)
    if (!after.equals(before)) rewriteFile(configFile, after)
    return reason
  } catch (error) {
    // Without the end in which Node.js names the call and the file.
    return `${(error as Error).message.replace(/, \w+ '.*/s, '')}; change the file, too`
  }
}
