/**
 * The settings of a running name server, for GET_NAMESRV_CONFIG (319) and UPDATE_NAMESRV_CONFIG
 * (318). An update is atomic.
 */
import type { ConfigEntry } from '@ringledger/base'
import { type Change, type ConfigOrigin, keepChange, readChange, rejection } from '@ringledger/base'
import {
  liveSchema,
  NAME_SERVER_BLACK_LIST,
  NAME_SERVER_IGNORED_KEYS,
  type NameServerSettings,
  startSchema,
} from './config.ts'

export class SettingsStore {
  /** The settings in effect. Handlers must read them for each request, because they change. */
  readonly current: NameServerSettings
  readonly #fixed: ReadonlyMap<string, string>
  readonly #ignored = new Map<string, string>()
  readonly #origin: ConfigOrigin

  /** `fixed` has keys that are shown with the settings but cannot be changed. */
  constructor(
    settings: NameServerSettings,
    fixed: ReadonlyMap<string, string>,
    origin: ConfigOrigin,
  ) {
    this.current = settings
    this.#fixed = fixed
    this.#origin = origin
  }

  /** Every key with its value as text. */
  properties(): Map<string, string> {
    const properties = new Map<string, string>([...this.#fixed, ...this.#ignored])
    for (const [key, value] of Object.entries(this.current)) properties.set(key, String(value))
    return properties
  }

  /** True when one of the keys can never be changed. */
  touchesBlackList(entries: readonly ConfigEntry[]): boolean {
    return entries.some(({ key }) => NAME_SERVER_BLACK_LIST.includes(key))
  }

  /** Changes all keys, or none. Those without effect here are kept and shown. */
  change(wanted: readonly ConfigEntry[]): Change {
    const fixed = wanted.find(({ key }) => key in startSchema)
    if (fixed !== undefined) {
      const text = `${fixed.key} is read at start: set it in the file and restart`
      return { result: 'refused', text }
    }
    const ignored = wanted.filter(({ key }) => NAME_SERVER_IGNORED_KEYS.includes(key))
    const others = wanted.filter((entry) => !ignored.includes(entry))
    const { values, texts, problems, warnings } = readChange<NameServerSettings>(liveSchema, others)
    if (problems.length > 0) return rejection(problems)
    Object.assign(this.current, values)
    for (const { key, value } of ignored) this.#ignored.set(key, value)
    const pairs = ignored.map(({ key, value }) => [key, value] as const)
    return keepChange({ texts: new Map([...texts, ...pairs]), warnings }, this.#origin)
  }
}
