/**
 * Parses REGISTER_BROKER (103): header fields, checksum, and the body, which may be compressed.
 * Invariant: names, counts, sizes and numbers are validated before they reach the route tables.
 */
import { crc32, inflateSync } from 'node:zlib'
import { isIdentifier, LedgerError } from '@ringledger/base'
import type { ReplicaOrigin } from '@ringledger/protocol'
import {
  asJsonObject,
  type DataVersion,
  extBool,
  extInt,
  extLong,
  memberOf,
  numberMember,
  optionalTextMember,
  parseJsonBody,
  parseLenientJson,
  type QueueMappingInfo,
  type RemotingCommand,
} from '@ringledger/protocol'
import { readDataVersion } from './data-version.ts'
import { requireAddress, requireName } from './fields.ts'
import { isPlainName, isTopicName } from './names.ts'

/** What the route tables keep for a topic on one broker name. */
export interface TopicQueues {
  readonly readQueueNums: number
  readonly writeQueueNums: number
  readonly perm: number
  readonly topicSysFlag: number
  /** The topic has the flag `order` or the type FIFO or LITE, so its keys must keep their queues. */
  readonly isOrdered?: true
  /** Only for a static topic. */
  readonly mapping?: Mapping
}

type Mapping = Omit<QueueMappingInfo, 'bname' | 'topic'>

/** How a RingLedger replica wants to appear in topic routes. */
export interface ReplicaRouting {
  /** Its broker id while it follows, and also while the group address has id 0. */
  readonly followerId: number
  /** Empty: none. */
  readonly groupAddress: string
  readonly isLeaderless: boolean
}

export interface Registration {
  readonly clusterName: string
  readonly brokerName: string
  readonly brokerAddr: string
  readonly brokerId: number
  readonly haServerAddr: string
  readonly timeoutMs: number
  /** Undefined: the broker is older than RocketMQ 5, and its slaves never act as master. */
  readonly enableActingMaster: boolean | undefined
  readonly zoneName: string | undefined
  /** `dLegerSelfId`; only RingLedger's brokers send it. */
  readonly selfId: string | undefined
  /** Absent: the broker does not know group addresses. */
  readonly replica?: ReplicaRouting
  /** Absent for Apache's brokers. */
  readonly origin?: ReplicaOrigin
  /** It is not a part of a split registration. Only RingLedger's brokers say so. */
  readonly hasAllTopics?: true
  readonly dataVersion: DataVersion
  readonly topics: ReadonlyMap<string, TopicQueues>
  /** How many topics of the body were ignored because of an invalid name or number. */
  readonly refusedTopics: number
}

/** RocketMQ's default time after which a silent broker is removed. */
export const BROKER_TIMEOUT_MS = 120_000
const MAX_TIMEOUT_MS = 24 * 3_600_000
/** Far more than a broker can have, and far less than would exhaust this process. */
const MAX_TOPICS_PER_BODY = 200_000
/** The largest size of a compressed body after decompression. */
const MAX_INFLATED_BYTES = 64 * 1024 * 1024
const MAX_QUEUE_NUMS = 65_535
const WRAPPER = 'topicConfigSerializeWrapper'
const CRC_MASK = 0x7fff_ffff
const SELF_ID = /^n\d{1,9}$/

interface Body {
  dataVersion: DataVersion
  topics: Map<string, TopicQueues>
  refusedTopics: number
}

/**
 * Reads a registration; docs/reference/remoting.md has its rules.
 * @throws LedgerError BAD_REQUEST for missing or invalid fields, CORRUPT when the body cannot be
 * parsed or does not match its checksum, the lower 31 bits of a CRC-32.
 */
export function readRegistration(request: RemotingCommand): Registration {
  const ext = request.ext
  const zoneName = ext.__ZONE_NAME
  if (zoneName !== undefined && zoneName !== '' && !isPlainName(zoneName)) {
    throw new LedgerError('BAD_REQUEST', '__ZONE_NAME is not a valid name')
  }
  const announcedCrc = extInt(ext, 'bodyCrc32', 0)
  if (announcedCrc !== 0 && (crc32(request.body) & CRC_MASK) !== announcedCrc) {
    throw new LedgerError('CORRUPT', 'crc32 not match')
  }
  const timeoutMs = extLong(ext, 'heartbeatTimeoutMillis', BROKER_TIMEOUT_MS)
  const body = readBody(request.body, extBool(ext, 'compressed', false))
  return {
    clusterName: requireName(ext, 'clusterName'),
    brokerName: requireName(ext, 'brokerName'),
    brokerAddr: requireAddress(ext, 'brokerAddr'),
    brokerId: readBrokerId(ext),
    haServerAddr: ext.haServerAddr ?? '',
    timeoutMs: timeoutMs > 0 && timeoutMs <= MAX_TIMEOUT_MS ? timeoutMs : BROKER_TIMEOUT_MS,
    enableActingMaster:
      ext.enableActingMaster === undefined ? undefined : extBool(ext, 'enableActingMaster'),
    zoneName: zoneName === '' ? undefined : zoneName,
    selfId: SELF_ID.test(ext.dLegerSelfId ?? '') ? ext.dLegerSelfId : undefined,
    ...(ext.followerId !== undefined && { replica: readReplica(ext) }),
    ...((ext.groupId || ext.siteName) && { origin: readOrigin(ext) }),
    ...(ext.hasAllTopics === 'true' && { hasAllTopics: true }),
    ...body,
  }
}

/** @throws LedgerError BAD_REQUEST */
export function readOrigin(ext: Readonly<Record<string, string>>): ReplicaOrigin {
  const { groupId = '', dLegerSelfId: selfId = '' } = ext
  if (!isIdentifier(groupId)) throw new LedgerError('BAD_REQUEST', 'groupId is not a valid id')
  return {
    ...(SELF_ID.test(selfId) && { selfId }),
    groupId,
    ...(ext.siteName && { siteName: requireName(ext, 'siteName') }),
    ...(ext.standby === 'true' && { standby: true }),
  }
}

function readReplica(ext: Readonly<Record<string, string>>): ReplicaRouting {
  const followerId = extLong(ext, 'followerId')
  if (followerId < 1) {
    throw new LedgerError('BAD_REQUEST', `followerId must be 1 or more, not ${followerId}`)
  }
  const groupAddress = ext.groupAddress === undefined ? '' : requireAddress(ext, 'groupAddress')
  return { followerId, groupAddress, isLeaderless: extBool(ext, 'leaderless', false) }
}

function readBrokerId(ext: Readonly<Record<string, string>>): number {
  const brokerId = extLong(ext, 'brokerId')
  if (brokerId < 0)
    throw new LedgerError('BAD_REQUEST', `brokerId must be 0 or more, not ${brokerId}`)
  return brokerId
}

function readBody(bytes: Buffer, compressed: boolean): Body {
  if (bytes.length === 0) {
    const dataVersion = { counter: 0, stateVersion: 0, timestamp: 0 }
    return { dataVersion, topics: new Map(), refusedTopics: 0 }
  }
  try {
    return compressed ? readCompressedBody(bytes) : readJsonBody(bytes)
  } catch (error) {
    if (error instanceof LedgerError) throw error
    throw new LedgerError(
      'CORRUPT',
      `the registration body cannot be read: ${(error as Error).message}`,
    )
  }
}

function readJsonBody(bytes: Buffer): Body {
  const body = asJsonObject(parseJsonBody(bytes), 'the registration body')
  const wrapper = asJsonObject(memberOf(body, WRAPPER), `"${WRAPPER}"`)
  const table = memberOf(wrapper, 'topicConfigTable') ?? {}
  const collector = new TopicCollector()
  const mappings = new Map(Object.entries(memberOf(wrapper, 'topicQueueMappingInfoMap') ?? {}))
  for (const [name, config] of Object.entries(table))
    collector.add(name, config, mappings.get(name))
  const dataVersion = readDataVersion(memberOf(wrapper, 'dataVersion'))
  return { dataVersion, ...collector.result() }
}

/**
 * A compressed body is one zlib stream of parts, each with its length in front: the version, then
 * one line per topic. What follows is not needed here.
 */
function readCompressedBody(bytes: Buffer): Body {
  const inflated = inflateSync(bytes, { maxOutputLength: MAX_INFLATED_BYTES })
  const parts = new PartReader(inflated)
  const dataVersion = readDataVersion(parseLenientJson(parts.text()))
  const collector = new TopicCollector()
  const topicCount = parts.count()
  for (let topic = 0; topic < topicCount; topic++) collector.addLine(parts.text())
  return { dataVersion, ...collector.result() }
}

/** Reads parts of the form `int32 length | bytes`, and never beyond the buffer. */
class PartReader {
  readonly #bytes: Buffer
  #offset = 0

  constructor(bytes: Buffer) {
    this.#bytes = bytes
  }

  count(): number {
    if (this.#offset + 4 > this.#bytes.length) {
      throw new LedgerError('CORRUPT', 'the registration body ends too early')
    }
    const value = this.#bytes.readInt32BE(this.#offset)
    this.#offset += 4
    if (value < 0 || value > this.#bytes.length) {
      throw new LedgerError(
        'CORRUPT',
        `the registration body has a part with the impossible length ${value}`,
      )
    }
    return value
  }

  text(): string {
    const sizeBytes = this.count()
    const start = this.#offset
    if (start + sizeBytes > this.#bytes.length) {
      throw new LedgerError('CORRUPT', 'the registration body ends too early')
    }
    this.#offset = start + sizeBytes
    return this.#bytes.toString('utf8', start, start + sizeBytes)
  }
}

class TopicCollector {
  readonly #topics = new Map<string, TopicQueues>()
  #rejected = 0

  add(name: string, config: unknown, mappingInfo?: unknown): void {
    const queues = isTopicName(name) ? readQueues(config) : undefined
    const mapping = mappingInfo === undefined ? undefined : readMapping(mappingInfo)
    if (queues === undefined || (mappingInfo !== undefined && mapping === undefined)) {
      this.#rejected++
      return
    }
    if (this.#topics.size >= MAX_TOPICS_PER_BODY) {
      throw new LedgerError(
        'TOO_LARGE',
        `the registration has more than ${MAX_TOPICS_PER_BODY} topics`,
      )
    }
    this.#topics.set(name, mapping === undefined ? queues : { ...queues, mapping })
  }

  /** `name readQueueNums writeQueueNums perm topicFilterType[ attributes]` */
  addLine(line: string): void {
    const [name = '', readQueueNums, writeQueueNums, perm] = line.split(' ', 4)
    this.add(name, { readQueueNums, writeQueueNums, perm })
  }

  result(): { topics: Map<string, TopicQueues>; refusedTopics: number } {
    return { topics: this.#topics, refusedTopics: this.#rejected }
  }
}

/** Undefined when a number is missing or impossible. */
export function readQueues(config: unknown): TopicQueues | undefined {
  try {
    const fields = asJsonObject(config, 'a topic')
    const readQueueNums = numberMember(fields, 'readQueueNums', -1)
    const writeQueueNums = numberMember(fields, 'writeQueueNums', -1)
    const perm = numberMember(fields, 'perm', -1)
    const topicSysFlag = numberMember(fields, 'topicSysFlag', 0)
    const isUsable =
      isCount(readQueueNums, MAX_QUEUE_NUMS) &&
      isCount(writeQueueNums, MAX_QUEUE_NUMS) &&
      isCount(perm, 0xffff) &&
      isCount(topicSysFlag, 0x7fff_ffff)
    if (!isUsable) return undefined
    const attributes = memberOf(fields, 'attributes') as Record<string, unknown> | undefined
    const type = attributes?.['message.type']
    const isOrdered = memberOf(fields, 'order') === true || type === 'FIFO' || type === 'LITE'
    return { readQueueNums, writeQueueNums, perm, topicSysFlag, ...(isOrdered && { isOrdered }) }
  } catch (error) {
    if (error instanceof LedgerError) return undefined
    throw error
  }
}

/** Undefined when a field is missing or impossible. */
function readMapping(info: unknown): Mapping | undefined {
  try {
    const fields = asJsonObject(info, 'a mapping')
    const totalQueues = numberMember(fields, 'totalQueues', -1)
    const epoch = numberMember(fields, 'epoch', -1)
    const scope = optionalTextMember(fields, 'scope') ?? '__global__'
    const physicalIds = asJsonObject(memberOf(fields, 'currIdMap') ?? {}, 'currIdMap')
    const ids = Object.keys(physicalIds).map(
      (logical) => [Number(logical), numberMember(physicalIds, logical, -1)] as const,
    )
    const isUsable =
      isCount(totalQueues, MAX_QUEUE_NUMS) &&
      isCount(epoch, Number.MAX_SAFE_INTEGER) &&
      isPlainName(scope) &&
      ids.every(
        ([id, physical]) => isCount(id, totalQueues - 1) && isCount(physical, MAX_QUEUE_NUMS),
      )
    const dirty = memberOf(fields, 'dirty') === true
    const currIdMap = Object.fromEntries(ids)
    return isUsable ? { currIdMap, dirty, epoch, scope, totalQueues } : undefined
  } catch (error) {
    if (error instanceof LedgerError) return undefined
    throw error
  }
}

function isCount(value: number, highest: number): boolean {
  return Number.isInteger(value) && value >= 0 && value <= highest
}
