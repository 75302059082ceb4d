/**
 * A consumer group's request mode (pull or POP) for a topic under server-side rebalancing. An
 * administrator sets it. It is stored in the consumer group's attributes, which every release can
 * read.
 */
import { topicNameProblem } from '@ringledger/protocol'
import { asPermanent, type ConsumerGroupConfig } from '@ringledger/store/state'

export interface RequestMode {
  readonly mode: 'PULL' | 'POP'
  /** How many other consumers share each consumer's queues; 0 or less: all share all queues. */
  readonly shareCount: number
}

const PREFIX = 'message.request.mode.'
export const PULL: RequestMode = { mode: 'PULL', shareCount: 0 }

export function requestModeOf(group: ConsumerGroupConfig | undefined, topic: string): RequestMode {
  const [mode, shareCount] = group?.attributes[PREFIX + topic]?.split(',') ?? []
  return mode === 'POP' ? { mode, shareCount: Number(shareCount) || 0 } : PULL
}

export function withRequestMode(
  group: ConsumerGroupConfig,
  topic: string,
  { mode, shareCount }: RequestMode,
): ConsumerGroupConfig {
  const { [PREFIX + topic]: _replaced, ...attributes } = group.attributes
  if (mode === 'POP') attributes[PREFIX + topic] = `${mode},${shareCount}`
  return { ...asPermanent(group), attributes }
}

/** The attributes that hold request modes, which administrators do not set directly. */
export function requestModesIn(
  attributes: ConsumerGroupConfig['attributes'] = {},
): Record<string, string> {
  const entries = Object.entries(attributes)
  return Object.fromEntries(entries.filter(([name]) => name.startsWith(PREFIX)))
}

/** The well-formed request modes in a configuration that comes from another broker group. */
export function copiedModesIn(
  attributes: ConsumerGroupConfig['attributes'],
): Record<string, string> {
  const entries = Object.entries(requestModesIn(attributes)).filter(([name, value]) => {
    const isTopic = topicNameProblem(name.slice(PREFIX.length)) === undefined
    return isTopic && /^POP,-?\d{1,16}$/.test(value)
  })
  return Object.fromEntries(entries)
}
