/**
 * What progress, accounting and timelines say about derived consumer groups. Invariant: an offset
 * that has passed a message which the other side may have owned proves no delivery.
 */

import type { DerivedReport } from '@ringledger/protocol'
import { isRetryTopic } from '@ringledger/protocol'
import { isOpenSpan, laneValueOf, spanAt } from '@ringledger/store/state'
import type { StateView } from '../../common/context/store-view.ts'
import type { Needs } from '../context.ts'

/** Undefined for a consumer group without lanes or readers. */
export function derivedReportOf(
  { openWork, settings, store }: Needs<'openWork' | 'settings' | 'store'>,
  group: string,
): DerivedReport | undefined {
  const { derived } = store.state
  if (derived.broadcasting.has(group)) {
    const progress = openWork().readers.leading?.progressOf(group) ?? []
    const readers = [...progress].map(([topic, { count, slowest, blocked }]) => ({
      topic,
      count,
      slowest,
      blocked,
    }))
    return { broker: settings.brokerName, lanes: [], readers }
  }
  if (derived.lanePropertyOf(group) === undefined) return undefined
  const lanes: DerivedReport['lanes'] = []
  for (const lane of derived.baselineOf(group) ? [group] : derived.namedAfter(group)) {
    store.state.forEachTopicOfGroup(lane, (topic) => {
      if (isRetryTopic(topic)) return
      lanes.push({ lane, topic, isOpen: derived.isOpen(lane, topic) })
    })
  }
  return { broker: settings.brokerName, lanes }
}

interface Marked {
  readonly topic: string
  readonly physicalOffset: number
  readonly properties: ReadonlyMap<string, string>
}

/**
 * `returned`: of a lane that has closed since. `unknown`: no span has it, so it is the baseline's
 * unless both sides have passed it and the span is forgotten.
 */
export type Ownership = 'own' | 'foreign' | 'returned' | 'unknown'

/** `message`: the copy in the topic itself. */
export function ownershipOf({ derived }: StateView, group: string, message: Marked): Ownership {
  const property = derived.lanePropertyOf(group)
  if (property === undefined || isRetryTopic(message.topic)) return 'own'
  const baseline = derived.baselineOf(group)
  const value = message.properties.get(property)
  if (baseline !== undefined && value !== laneValueOf(group, baseline)) return 'foreign'
  if (value === undefined) return 'own'
  const spans = derived.lanesIn(baseline ?? group, message.topic)?.spans.get(value)
  const span = spanAt(spans, message.physicalOffset)
  if (span === undefined) return 'unknown'
  if (baseline === undefined) return 'foreign'
  return isOpenSpan(span) ? 'own' : 'returned'
}
