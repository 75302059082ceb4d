/**
 * Encodes this broker's topics as the bodies of REGISTER_BROKER requests. A registration contains
 * all topics, so it is encoded only once for all name servers.
 */
import type { QueueMappingInfo } from '@ringledger/protocol'
import { mappingInfoOf } from './static-queues.ts'

/** It is always replaced as a whole. */
export interface Registration {
  /** 0 for the serving leader, otherwise the replica's follower id. */
  readonly brokerId: number
  /** Raft term. */
  readonly stateVersion: number
  /** Grows with every change of topics. */
  readonly counter: number
  readonly timestampMs: number
  /** The TopicConfig of each name, as JSON. */
  readonly topics: ReadonlyMap<string, string>
}

/** Leaves room in a frame of 16 MiB for the header and the mappings of static topics. */
const MAX_TOPICS_BYTES = 15 * 1024 * 1024

type Member = readonly [topic: string, config: string]

/** Of the JSON of a TopicConfig. Undefined for an ordinary topic. */
export function mappingIn(config: string, brokerName: string): QueueMappingInfo | undefined {
  const parsed = JSON.parse(config)
  return parsed.attributes === undefined ? undefined : mappingInfoOf(parsed, brokerName)
}

export class RegistrationBodies {
  readonly #maxTopics: number
  readonly #brokerName: string
  #of: Registration | undefined
  #bodies: readonly Buffer[] = []

  /** No body has more than `maxTopics`. `brokerName` is needed only for static topics. */
  constructor(maxTopics: number, brokerName = '') {
    this.#brokerName = brokerName
    this.#maxTopics = maxTopics
  }

  /** The bodies must be sent in order. */
  get(registration: Registration): readonly Buffer[] {
    if (this.#of === registration) return this.#bodies
    const bodies = partsOf(registration, this.#maxTopics).map((members, part) =>
      bodyOf(registration, part, members, this.#brokerName),
    )
    this.#of = registration
    this.#bodies = bodies
    return bodies
  }
}

/** Retry topics are created beyond the limit on topics, so all topics may not fit into a frame. */
function partsOf({ topics }: Registration, maxTopics: number): Member[][] {
  let part: Member[] = []
  const parts = [part]
  let partBytes = 0
  for (const [name, config] of topics) {
    const sizeBytes = name.length + Buffer.byteLength(config) + '"":,'.length
    if (part.length >= maxTopics || partBytes + sizeBytes > MAX_TOPICS_BYTES) {
      part = []
      parts.push(part)
      partBytes = 0
    }
    part.push([name, config])
    partBytes += sizeBytes
  }
  return parts
}

/**
 * Each part has its own version, because a name server ignores topic changes under a version that
 * it already has.
 */
function bodyOf(
  registration: Registration,
  part: number,
  members: readonly Member[],
  brokerName: string,
): Buffer {
  const configs = members.map(([name, config]) => `${JSON.stringify(name)}:${config}`)
  const mappings: [string, QueueMappingInfo][] = []
  for (const [name, config] of members) {
    const mapping = mappingIn(config, brokerName)
    if (mapping !== undefined) mappings.push([name, mapping])
  }
  const { counter, stateVersion, timestampMs } = registration
  const version = JSON.stringify({ counter, stateVersion, timestamp: timestampMs + part })
  const wrapper =
    `{"dataVersion":${version},"mappingDataVersion":${version},` +
    `"topicConfigTable":{${configs.join(',')}},` +
    '"topicQueueMappingDetailMap":{},' +
    `"topicQueueMappingInfoMap":${JSON.stringify(Object.fromEntries(mappings))}}`
  return Buffer.from(`{"filterServerList":[],"topicConfigSerializeWrapper":${wrapper}}`)
}
