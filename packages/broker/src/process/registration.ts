/**
 * Encodes this broker's topics as the bodies of REGISTER_BROKER requests. A registration contains
 * all topics, so it is encoded only once for all name servers.
 */
import type { RequestInit } from '@ringledger/network'
import { RequestCode } from '@ringledger/protocol'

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

export class RegistrationBodies {
  readonly #maxTopics: number
  #of: Registration | undefined
  #bodies: readonly Buffer[] = []

  /** No body has more than `maxTopics`. */
  constructor(maxTopics: number) {
    this.#maxTopics = maxTopics
  }

  /** The bodies must be sent in order. */
  get(registration: Registration): readonly Buffer[] {
    if (this.#of === registration) return this.#bodies
    const members = Array.from(
      registration.topics,
      ([name, config]) => `${JSON.stringify(name)}:${config}`,
    )
    const bodies = [bodyOf(registration, 0, members.slice(0, this.#maxTopics))]
    for (let at = this.#maxTopics; at < members.length; at += this.#maxTopics) {
      bodies.push(bodyOf(registration, bodies.length, members.slice(at, at + this.#maxTopics)))
    }
    this.#of = registration
    this.#bodies = bodies
    return bodies
  }
}

/** The request that registers a single topic of the registration. */
export function topicCommand(
  topic: string,
  { topics }: Registration,
  brokerName: string,
): RequestInit {
  const config = JSON.parse(topics.get(topic) ?? '{}')
  const { perm, readQueueNums, writeQueueNums, topicSysFlag } = config
  const queues = { brokerName, perm, readQueueNums, writeQueueNums, topicSysFlag }
  const body = { brokerDatas: [], filterServerTable: {}, queueDatas: [queues] }
  const code = RequestCode.REGISTER_TOPIC_IN_NAMESRV
  return { code, ext: { topic }, body: Buffer.from(JSON.stringify(body)) }
}

/**
 * Each part has its own version, because a name server ignores topic changes under a version that
 * it already has.
 */
function bodyOf(registration: Registration, part: number, members: readonly string[]): Buffer {
  const { counter, stateVersion, timestampMs } = registration
  const version = JSON.stringify({ counter, stateVersion, timestamp: timestampMs + part })
  const wrapper =
    `{"dataVersion":${version},"mappingDataVersion":${version},` +
    `"topicConfigTable":{${members.join(',')}},` +
    '"topicQueueMappingDetailMap":{},"topicQueueMappingInfoMap":{}}'
  return Buffer.from(`{"filterServerList":[],"topicConfigSerializeWrapper":${wrapper}}`)
}
