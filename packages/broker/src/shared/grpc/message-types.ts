/** The message types of gRPC clients, and which of them a topic accepts. */

export type MessageType = (typeof MessageType)[keyof typeof MessageType]
export const MessageType = {
  UNSPECIFIED: 0,
  NORMAL: 1,
  FIFO: 2,
  DELAY: 3,
  TRANSACTION: 4,
  LITE: 5,
  PRIORITY: 6,
} as const

const BY_ATTRIBUTE: ReadonlyMap<string, MessageType> = new Map<string, MessageType>([
  ['NORMAL', MessageType.NORMAL],
  ['FIFO', MessageType.FIFO],
  ['DELAY', MessageType.DELAY],
  ['TRANSACTION', MessageType.TRANSACTION],
  ['LITE', MessageType.LITE],
  ['PRIORITY', MessageType.PRIORITY],
])
/** A topic without `message.type` accepts the types that clients of every protocol send. */
const ANY: readonly MessageType[] = [
  MessageType.NORMAL,
  MessageType.FIFO,
  MessageType.DELAY,
  MessageType.TRANSACTION,
]

/** By the topic's attribute `message.type`. */
export function typesOf(attribute = ''): readonly MessageType[] {
  const type = BY_ATTRIBUTE.get(attribute)
  return type === undefined ? ANY : [type]
}
