/**
 * The attributes and names of derived consumer groups (docs/design/derived-groups.md), and what
 * responses say about them. Invariant: the name of a derived consumer group tells its parent.
 */
import { LIGHT_TOPIC_PREFIX } from '../names.ts'

/** The consumer group attribute that names the message property which selects a lane. */
export const LANE_PROPERTY = 'lane.property'
/** With `broadcasting`, each gRPC client of the consumer group gets every message. */
export const MESSAGE_MODEL = 'message.model'
export const LANE_SEPARATOR = '--'
/** No client can use it in a name. */
const READER_SEPARATOR = '#'
export const READER_ID_LENGTH = 16

interface HasAttributes {
  readonly attributes?: Readonly<Record<string, string>> | undefined
}

export function lanePropertyOf(group: HasAttributes | undefined): string | undefined {
  return group?.attributes?.[LANE_PROPERTY]
}

export function broadcastsToReaders(group: HasAttributes | undefined): boolean {
  return group?.attributes?.[MESSAGE_MODEL] === 'broadcasting'
}

/** The consumer group of which this one is a lane, if that has `lane.property`. */
export function baselineNameIn(group: string): string | undefined {
  const at = group.lastIndexOf(LANE_SEPARATOR)
  return at > 0 && at + LANE_SEPARATOR.length < group.length ? group.slice(0, at) : undefined
}

export function readerNameOf(group: string, id: string): string {
  return `${group}${READER_SEPARATOR}${id}`
}

/** The names of light queues' consumer groups are not validated, so they may look like one. */
export function isReaderName(name: string): boolean {
  const at = name.length - READER_ID_LENGTH - 1
  return at > 0 && name[at] === READER_SEPARATOR && !name.startsWith(LIGHT_TOPIC_PREFIX)
}

/** The name that clients and operators know: for a reader, that of its consumer group. */
export function publicNameOf(name: string): string {
  return isReaderName(name) ? name.slice(0, -READER_ID_LENGTH - 1) : name
}

/** The connected gRPC clients of a broadcasting consumer group in one topic. */
export interface ReaderProgress {
  count: number
  /** The client id is empty until its first call to this leader. */
  slowest: { readonly clientId: string; readonly lag: number }
  /** The queue that has been blocked longest. */
  blocked?: BlockedReader | undefined
}

/** A client that gets nothing more from a queue until one message succeeds or is dropped. */
export interface BlockedReader {
  readonly clientId: string
  readonly queueId: number
  readonly offset: number
  readonly attempts: number
  /** Since the first delivery. */
  readonly blockedMs: number
  readonly waitingCount: number
}

/** One broker group's part of the response to GET_CONSUME_STATS. */
export interface DerivedReport {
  readonly broker: string
  /** All lanes of a baseline, or the lane itself. */
  readonly lanes: { readonly lane: string; readonly topic: string; readonly isOpen: boolean }[]
  /** Only for a broadcasting consumer group. */
  readonly readers?: ({ readonly topic: string } & ReaderProgress)[]
}
