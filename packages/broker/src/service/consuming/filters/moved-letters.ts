/**
 * Narrows a subscription to a dead-letter topic, so that a consumer group does not get the moved
 * copy of a dead letter that it has consumed. The copy names such consumer groups.
 */
import { isDlqTopic, PropertyName, publicNameOf } from '@ringledger/protocol'
import { hasMovedLetters, type TopicConfig } from '@ringledger/store/state'
import { type Expression, propertyNamed } from './expression.ts'
import { storedProperty } from './message-filter.ts'
import { type Selector, type Share, WHOLE_LOG } from './selector.ts'

const CONSUMED_BY = propertyNamed(PropertyName.CONSUMED_BY)
const SEPARATOR = ','

/** By consumer group. They go with the configuration, which each move replaces. */
const narrowed = new WeakMap<TopicConfig, Map<string, WeakMap<Selector, Selector>>>()

export function consumedByText(groups: Iterable<string>): string {
  return ['', ...groups, ''].join(SEPARATOR)
}

export function namedIn(text = ''): string[] {
  return text.split(SEPARATOR).slice(1, -1)
}

/** Returns `selector` itself unless dead letters of the topic have moved. */
export function withoutConsumedLetters(
  topics: ReadonlyMap<string, TopicConfig>,
  { group, topic }: { readonly group: string; readonly topic: string },
  selector: Selector,
): Selector {
  const config = isDlqTopic(topic) ? topics.get(topic) : undefined
  if (config === undefined || !hasMovedLetters(config.attributes)) return selector
  const name = publicNameOf(group)
  return narrowed
    .getOrInsertComputed(config, () => new Map())
    .getOrInsertComputed(name, () => new WeakMap())
    .getOrInsertComputed(selector, () => selector.within(shareOf(name)))
}

function shareOf(group: string): Share {
  const wanted = consumedByText([group])
  const condition: Expression = {
    kind: 'or',
    left: { kind: 'equal', left: CONSUMED_BY, right: { kind: 'constant', value: undefined } },
    right: { kind: 'textTest', test: 'CONTAINS', operand: CONSUMED_BY, wanted, isNegated: true },
  }
  return {
    includes: (bytes, at) => storedProperty(bytes, at, CONSUMED_BY)?.includes(wanted) !== true,
    stretchAt: () => ({ ...WHOLE_LOG, condition }),
  }
}
