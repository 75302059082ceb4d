/**
 * Derived consumer groups: the lanes of a baseline, and the readers of a broadcasting consumer
 * group (docs/design/derived-groups.md). Invariant: a lane owns a message if the property names it
 * and the message lies in one of its spans, which follows from the committed log alone.
 */
import {
  baselineNameIn,
  broadcastsToReaders,
  isReaderName,
  isRetryTopic,
  LANE_SEPARATOR,
  lanePropertyOf,
  publicNameOf,
} from '@ringledger/protocol'
import type { ConsumerGroupConfig } from './configs.ts'
import { countRowId } from './count-rows.ts'
import type { OffsetTable, PairOffsets } from './offset-table.ts'

/** Of one lane in one topic. A span is forgotten once its messages are consumed. */
export const MAX_SPANS = 32

export interface LaneChange {
  readonly group: string
  readonly topic: string
  /** Below `MAX_SPANS`. */
  readonly span: number
  readonly step: 'open' | 'close' | 'forget'
}

/** The part of the log between the records that opened and closed a lane. */
export interface Span {
  readonly id: number
  readonly fromPosition: number
  /** Infinity while it is open. */
  readonly toPosition: number
}

/** The lanes of one baseline that have spans in one topic. A change replaces the object. */
export interface TopicLanes {
  readonly property: string
  /** By the value of the property. */
  readonly spans: ReadonlyMap<string, readonly Span[]>
}

const NO_SPANS: readonly Span[] = []
const NO_NAMES: ReadonlySet<string> = new Set()

export class DerivedGroups {
  /** Changes whenever a name may have got or lost its baseline. */
  baselinesVersion = 0
  /** The consumer groups with `message.model=broadcasting`. */
  readonly broadcasting: Set<string> = new Set()
  readonly #offsets: OffsetTable
  /** `lane.property`, by baseline. */
  readonly #properties = new Map<string, string>()
  /** All consumer groups with the name of a lane, because a baseline may be loaded after them. */
  readonly #byBaselineName = new Map<string, Set<string>>()
  /** By baseline and topic, built from the offset table on demand. */
  readonly #lanes = new Map<string, Map<string, TopicLanes>>()

  constructor(offsets: OffsetTable) {
    this.#offsets = offsets
  }

  get hasBaselines(): boolean {
    return this.#properties.size > 0
  }

  baselines(): Iterable<string> {
    return this.#properties.keys()
  }

  /** The consumer group whose configuration, permissions and quotas apply; else undefined. */
  parentOf(name: string): string | undefined {
    return isReaderName(name) ? publicNameOf(name) : this.baselineOf(name)
  }

  /** Undefined unless it is a lane, or would be one once it is created. */
  baselineOf(name: string): string | undefined {
    if (this.#properties.size === 0) return undefined
    const baseline = baselineNameIn(name)
    return baseline !== undefined && this.#properties.has(baseline) ? baseline : undefined
  }

  /** For a baseline or one of its lanes; else undefined. */
  lanePropertyOf(name: string): string | undefined {
    return this.#properties.get(this.baselineOf(name) ?? name)
  }

  /** The consumer groups that are its lanes, or would be if it had `lane.property`. */
  namedAfter(baseline: string): ReadonlySet<string> {
    return this.#byBaselineName.get(baseline) ?? NO_NAMES
  }

  /** Undefined if the baseline owns all messages of the topic, or is no baseline. */
  lanesIn(baseline: string, topic: string): TopicLanes | undefined {
    const property = this.#properties.get(baseline)
    if (property === undefined) return undefined
    return (this.#lanes.get(baseline) ?? this.#collect(baseline, property)).get(topic)
  }

  spansOf(lane: string, topic: string): readonly Span[] {
    const baseline = this.baselineOf(lane)
    if (baseline === undefined) return NO_SPANS
    return this.lanesIn(baseline, topic)?.spans.get(laneValueOf(lane, baseline)) ?? NO_SPANS
  }

  isOpen(lane: string, topic: string): boolean {
    return this.spansOf(lane, topic).some(isOpenSpan)
  }

  /** True for a lane without a span in the topic, whatever its offsets are. */
  ownsNothing(name: string, topic: string): boolean {
    if (this.baselineOf(name) === undefined || isRetryTopic(topic)) return false
    return this.spansOf(name, topic).length === 0
  }

  /** The offsets of all readers, which the table does not list among a topic's consumer groups. */
  get readerPairs(): ReadonlySet<PairOffsets> {
    return this.#offsets.readerPairs
  }

  /** Each step overwrites its rows, so that a replay from any earlier position has the same result. */
  apply({ group, topic, span, step }: LaneChange, position: number): void {
    const set = (kind: 'spanFrom' | 'spanTo', value: number): void =>
      this.#offsets.set(topic, group, countRowId(kind, span), value)
    if (step !== 'close') set('spanFrom', step === 'open' ? position : 0)
    set('spanTo', step === 'close' ? position : 0)
    this.#lanes.delete(baselineNameIn(group) ?? '')
  }

  /** Call it when rows of the offset table were loaded or deleted. */
  onOffsetsReplaced(): void {
    this.#lanes.clear()
  }

  /** `config`: undefined after a deletion. */
  onGroup(name: string, config: ConsumerGroupConfig | undefined): void {
    const property = lanePropertyOf(config)
    if (property !== this.#properties.get(name)) this.baselinesVersion += 1
    if (property === undefined) this.#properties.delete(name)
    else this.#properties.set(name, property)
    this.broadcasting[broadcastsToReaders(config) ? 'add' : 'delete'](name)
    this.#lanes.delete(name)
    const baseline = baselineNameIn(name)
    if (baseline === undefined) return
    const names = this.#byBaselineName.get(baseline) ?? new Set()
    names[config === undefined ? 'delete' : 'add'](name)
    if (names.size === 0) this.#byBaselineName.delete(baseline)
    else this.#byBaselineName.set(baseline, names)
    this.#lanes.delete(baseline)
  }

  clear(): void {
    this.baselinesVersion += 1
    for (const table of [this.broadcasting, this.#properties, this.#byBaselineName, this.#lanes]) {
      table.clear()
    }
  }

  #collect(baseline: string, property: string): Map<string, TopicLanes> {
    const byTopic = new Map<string, { property: string; spans: Map<string, Span[]> }>()
    for (const lane of this.namedAfter(baseline)) {
      for (const pair of this.#offsets.ofGroup(lane)) {
        const spans = spansIn(pair)
        if (spans.length === 0) continue
        const lanes = byTopic.get(pair.topic) ?? { property, spans: new Map() }
        lanes.spans.set(laneValueOf(lane, baseline), spans)
        byTopic.set(pair.topic, lanes)
      }
    }
    this.#lanes.set(baseline, byTopic)
    return byTopic
  }
}

/** The value of the property that selects the lane. */
export function laneValueOf(lane: string, baseline: string): string {
  return lane.slice(baseline.length + LANE_SEPARATOR.length)
}

export function isOpenSpan({ toPosition }: Span): boolean {
  return toPosition === Number.POSITIVE_INFINITY
}

export function spanAt(spans: readonly Span[] | undefined, position: number): Span | undefined {
  for (const span of spans ?? NO_SPANS) {
    if (span.fromPosition < position && position < span.toPosition) return span
  }
  return undefined
}

/** No lane opens at position 0, so 0 stands for a bound that is not set. */
function spansIn({ countRows }: PairOffsets): Span[] {
  const spans: Span[] = []
  for (let id = 0; countRows !== undefined && id < MAX_SPANS; id++) {
    const fromPosition = countRows.get(countRowId('spanFrom', id))
    const toPosition = countRows.get(countRowId('spanTo', id)) || Number.POSITIVE_INFINITY
    if (fromPosition) spans.push({ id, fromPosition, toPosition })
  }
  return spans
}
