/**
 * The settings of a running broker, for GET_BROKER_CONFIG (26) and UPDATE_BROKER_CONFIG (25). An
 * update is atomic.
 */
import type { Clock, ConfigEntry, ConfigRemark } from '@ringledger/base'
import {
  type Change,
  keepChange,
  LedgerError,
  liveKeys,
  readChange,
  rejection,
} from '@ringledger/base'
import type { DataVersion } from '@ringledger/protocol'
import type { NodeSettings } from '@ringledger/settings'
import { type BrokerKeys, brokerSchema, findConflicts } from '@ringledger/settings'
import { publishLevel } from './log-level.ts'

export class LiveSettings {
  readonly #settings: NodeSettings
  readonly #clock: Clock
  readonly #schema: typeof brokerSchema
  readonly #shown: Map<string, string>
  #version: DataVersion

  /** Changes are made in `settings` itself, where this thread reads them for each request. */
  constructor(settings: NodeSettings, clock: Clock, schema: typeof brokerSchema = brokerSchema) {
    this.#settings = settings
    this.#clock = clock
    this.#schema = schema
    this.#shown = new Map(Object.entries(settings.configuration))
    this.#version = { counter: 0, stateVersion: 0, timestamp: clock.wallMs() }
  }

  /** Changes with every change of a key. */
  get version(): DataVersion {
    return this.#version
  }

  /** Every key with its value, sorted by key. */
  entries(): [key: string, value: string][] {
    return [...this.#shown]
  }

  /** Changes all keys, or none. */
  change(wanted: readonly ConfigEntry[]): Change {
    const live = liveKeys(this.#schema)
    const entries = wanted.filter(({ key }) => live.includes(key))
    const fixed = wanted.find(
      ({ key, value }) => !live.includes(key) && this.#shown.get(key) !== value,
    )
    if (fixed !== undefined) {
      const text =
        `${fixed.key} cannot be changed while the broker runs; set it in the configuration ` +
        `file and restart. Changeable at run time: ${live.join(', ')}`
      return { result: 'refused', text }
    }
    if (entries.length === 0) return { result: 'kept', text: 'no setting has changed' }
    const change = readChange<BrokerKeys>(this.#schema, entries)
    const problems = [...change.problems, ...this.#newConflicts(change.values)]
    if (problems.length > 0) return rejection(problems)
    Object.assign(this.#settings, change.values)
    publishLevel(this.#settings)
    for (const [key, text] of change.texts) this.#shown.set(key, text)
    const { counter, stateVersion } = this.#version
    this.#version = { counter: counter + 1, stateVersion, timestamp: this.#clock.wallMs() }
    return keepChange(change, this.#settings)
  }

  /** A conflict that existed before is no reason to reject a change. */
  #newConflicts(values: Partial<BrokerKeys>): ConfigRemark[] {
    const known = conflictsOf(this.#settings).map(({ message }) => message)
    const next = conflictsOf({ ...this.#settings, ...values } as NodeSettings)
    return next.filter(({ message }) => !known.includes(message))
  }
}

/**
 * Changes any keys in the file and in `settings`, which no thread may have copied yet. Returns what
 * was done.
 * @throws LedgerError BAD_CONFIG if the next start would not have the values
 */
export function changeBeforeStart(
  settings: NodeSettings,
  texts: ReadonlyMap<string, string>,
): string {
  const entries = Array.from(texts, ([key, value]) => ({ key, value, line: 0 }))
  const change = readChange<BrokerKeys>(brokerSchema, entries)
  const { result, text } = keepChange(change, settings)
  if (result !== 'kept') {
    const message = `${settings.dLegerSelfId} could only have ${text}. Make the change yourself, and restart the replica`
    throw new LedgerError('BAD_CONFIG', message)
  }
  Object.assign(settings, change.values)
  Object.assign(settings.configuration, Object.fromEntries(change.texts))
  return text
}

function conflictsOf(settings: NodeSettings): ConfigRemark[] {
  const remarks = { problems: [], warnings: [] }
  findConflicts(settings, settings, () => 0, remarks)
  return remarks.problems
}
