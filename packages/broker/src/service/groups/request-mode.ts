/**
 * How a group asks for the messages of a topic when the broker assigns its queues: by pulls, or by
 * pops. An administrator sets it. It is kept in the attributes of the group's configuration, which
 * nodes of every release can read.
 */
import type { ConsumerGroupConfig } from '../../state/configs.ts'

export interface RequestMode {
  readonly mode: 'PULL' | 'POP'
  /** How many further members pop the queues of each; 0 or less: all members pop all queues. */
  readonly shareCount: number
}

const PREFIX = 'message.request.mode.'
const PULL: RequestMode = { mode: 'PULL', shareCount: 0 }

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
  return { ...group, attributes }
}

/** The attributes of a group that an administrator does not set by themselves. */
export function requestModesIn(
  attributes: ConsumerGroupConfig['attributes'] = {},
): Record<string, string> {
  const entries = Object.entries(attributes)
  return Object.fromEntries(entries.filter(([name]) => name.startsWith(PREFIX)))
}
