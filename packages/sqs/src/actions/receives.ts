/**
 * ReceiveMessage, and the move to a dead-letter queue. Invariant: a message that has been received
 * too often is acknowledged only after its copy is stored. If that fails, the client gets it.
 */
import { randomUUID } from 'node:crypto'
import { setTimeout as delay } from 'node:timers/promises'
import { crc32 } from 'node:zlib'
import { FilterType, GrpcCode, type Proto } from '@ringledger/grpc'
import { SqsAttribute } from '@ringledger/protocol'
import type { BrokerGroup } from '../cluster/broker-group.ts'
import type { Queue } from '../cluster/queues.ts'
import { isError, quoted, SqsError, unavailable } from '../wire/errors.ts'
import { asXmlText } from '../wire/query.ts'
import type { Requests } from '../wire/requests.ts'
import { asOutcome } from './batches.ts'
import type { Caller, Services } from './context.ts'
import { bodyOf, contentOf, digestOf, md5, sequenceNumberOf, uuidOf } from './messages.ts'
import { moveMessage } from './moves.ts'
import { ACCOUNT, arnOf, isQueueAttribute, numberOf, redriveTargetOf } from './queue-attributes.ts'
import { changeVisibility, handleOf } from './receipts.ts'
import { checkedToken } from './sends.ts'

type Request = Requests['ReceiveMessage']
type Stored = Proto<'Message'>

/**
 * A wait consists of such parts, between which the queue is looked up again. A stop waits for the
 * end of a part, because cancelling it could drop a response that is on its way.
 */
const PART_MS = 5_000
/** A broker that hands over its clients ends every wait at once. */
const LEAST_PART_MS = 20
const EVERYTHING = { type: FilterType.TAG, expression: '*' }
const SYSTEM_NAMES: ReadonlySet<string> = new Set([
  ...['ApproximateFirstReceiveTimestamp', 'ApproximateReceiveCount', 'AWSTraceHeader', 'SenderId'],
  ...['DeadLetterQueueSourceArn', 'MessageDeduplicationId', 'MessageGroupId', 'SentTimestamp'],
  'SequenceNumber',
])

export async function receiveMessage(
  request: Request,
  caller: Caller,
  services: Services,
): Promise<object> {
  const { AttributeNames = [], MessageSystemAttributeNames = [] } = request
  const systemNames = [...AttributeNames, ...MessageSystemAttributeNames]
  // SDKs declare the first list as one of queue attributes.
  const unknown = systemNames.find((name) => !SYSTEM_NAMES.has(name) && !isQueueAttribute(name))
  if (unknown !== undefined) {
    throw new SqsError('InvalidAttributeName', `messages have no attribute ${quoted(unknown)}`)
  }
  const receive = new Receive(
    request,
    await services.queues.find(request.QueueUrl),
    caller,
    services,
  )
  const found = await receive.run()
  if (found.length === 0) return {}
  const { queue } = receive
  const Messages = found.map((one) =>
    messageOf(one, queue, systemNames, request.MessageAttributeNames),
  )
  services.messageCounts.received += found.length
  caller.onUnsent = () => {
    // If this fails, the visibility timeout has the same effect.
    for (const { ReceiptHandle } of Messages) {
      changeVisibility({ ReceiptHandle, VisibilityTimeout: 0 }, queue, caller.user, services).catch(
        () => {},
      )
    }
  }
  return { Messages }
}

export class Receive {
  queue: Queue
  readonly #request: Request
  readonly #caller: Caller
  readonly #services: Services
  /** With the same id, a FIFO pop whose response was lost returns the same messages again. */
  #attemptId: string | undefined
  #hasRedriven = false

  /** @throws SqsError */
  constructor(request: Request, queue: Queue, caller: Caller, services: Services) {
    const id = checkedToken('ReceiveRequestAttemptId', request.ReceiveRequestAttemptId)
    this.queue = queue
    this.#request = request
    this.#caller = caller
    this.#services = services
    this.#attemptId = queue.isFifo ? (id ?? randomUUID()) : undefined
  }

  async run(): Promise<Stored[]> {
    const [caller, services] = [this.#caller, this.#services]
    const seconds =
      this.#request.WaitTimeSeconds ?? numberOf(this.queue, 'ReceiveMessageWaitTimeSeconds')
    const mayWait = seconds === 0 || caller.reserveWait()
    const endMs = performance.now() + (mayWait ? 1_000 * seconds : 0)
    const leftMs = (): number => Math.max(0, Math.ceil(endMs - performance.now()))
    while (!caller.isGone) {
      const startMs = performance.now()
      const part = (): Promise<Stored[]> =>
        this.#part(services.isStopping ? 0 : Math.min(leftMs(), PART_MS))
      this.#hasRedriven = false
      const found = await services.cluster.hold(part, () => !caller.isGone)
      // Dead letters must not make a queue look empty, nor hold a short poll for long.
      const looksAgain = this.#hasRedriven && performance.now() < endMs + PART_MS
      if (found.length > 0 || services.isStopping) return found
      if (leftMs() === 0 && !looksAgain) break
      const isEarly = !looksAgain && performance.now() - startMs < LEAST_PART_MS
      if (isEarly) await delay(Math.min(LEAST_PART_MS, leftMs()))
      this.queue = await services.queues.find(this.queue.name)
    }
    if (mayWait) return []
    // An empty response would make the worker ask again at once.
    const problem =
      "no message is ready, and the gateway's memory for long polls is full (--max-memory)"
    throw new SqsError('RequestThrottled', problem)
  }

  async #part(waitMs: number): Promise<Stored[]> {
    const { sources, topic } = this.queue
    const { cluster, notices } = this.#services
    if (sources.length === 0)
      throw new SqsError('AccessDenied', `the topic ${topic} is not readable`)
    if (sources.length === 1) return await this.#take(sources[0] as BrokerGroup, waitMs)
    const endMs = performance.now() + waitMs
    const failures: SqsError[] = []
    const take = (group: BrokerGroup): Promise<Stored[]> =>
      this.#take(group, 0).catch((error) => {
        if (!isError(error, 'ServiceUnavailable')) throw error
        failures.push(error)
        return []
      })
    // A repeated attempt asks the broker groups in the same order.
    const id = this.#attemptId
    const groups = cluster.rotated(sources, id === undefined ? undefined : crc32(id))
    for (const group of groups) {
      const found = await take(group)
      if (found.length > 0) return found
    }
    if (failures.length === groups.length) throw failures[0]
    const leftMs = endMs - performance.now()
    if (leftMs <= 0 || this.#hasRedriven || this.#caller.isGone) return []
    return await notices.wait(this.queue, leftMs, this.#caller, take)
  }

  async #take(group: BrokerGroup, waitMs: number): Promise<Stored[]> {
    const [queue, caller] = [this.queue, this.#caller]
    const { MaxNumberOfMessages = 1, VisibilityTimeout } = this.#request
    const wanted = {
      group: { name: queue.consumerGroup },
      messageQueue: { topic: { name: queue.topic }, broker: { name: group.name } },
      filterExpression: EVERYTHING,
      batchSize: MaxNumberOfMessages,
      invisibleDuration: Math.max(
        1,
        1_000 * (VisibilityTimeout ?? numberOf(queue, 'VisibilityTimeout')),
      ),
      longPollingTimeout: waitMs,
      attemptId: this.#attemptId,
      requiresQueue: true,
    }
    const onStart = (cancel: () => void): void => {
      if (waitMs > 0) caller.onGone = cancel
    }
    const responses = await group.call('ReceiveMessage', wanted, caller.user, { waitMs, onStart })
    const found = responses.flatMap(({ message }) => message ?? [])
    if (found.length > 0) return await this.#withoutDead(found)
    const status = responses.find((one) => one.status !== undefined)?.status
    if (status?.code === GrpcCode.MESSAGE_NOT_FOUND) return []
    if (status === undefined || status.code === GrpcCode.OK) {
      throw unavailable(`the response of ${group.name} is incomplete`)
    }
    throw group.errorOf(status)
  }

  async #withoutDead(found: Stored[]): Promise<Stored[]> {
    const most = Number(
      this.queue.attributes[SqsAttribute.MAX_RECEIVES] ?? Number.POSITIVE_INFINITY,
    )
    const isAlive = (one: Stored): boolean => one.systemProperties.deliveryAttempt <= most
    if (found.every(isAlive)) return found
    const left: Stored[] = []
    // In turn, so that a message group keeps its order.
    for (const one of found) if (isAlive(one) || !(await this.#redrive(one))) left.push(one)
    if (left.length > 0) return left
    this.#hasRedriven = true
    this.#attemptId &&= randomUUID()
    return left
  }

  /** Resolves with whether the message is in the dead-letter queue. */
  async #redrive(message: Stored): Promise<boolean> {
    const [queue, services, { user }] = [this.queue, this.#services, this.#caller]
    const name = redriveTargetOf(queue) as string
    try {
      const target = await services.queues.find(name)
      await moveMessage(message, { source: queue, target, isDead: true }, user, services)
    } catch (error) {
      const line = `moving a message of ${queue.name} to ${name} failed, so it is delivered again: ${asOutcome(error).message}`
      services.log(line, 'sqs.redrive_failed', { queue: queue.name, user: user?.accessKey })
      services.messageCounts.not_redriven += 1
      return false
    }
    services.messageCounts.redriven += 1
    return true
  }
}

function messageOf(
  message: Stored,
  queue: Queue,
  systemNames: readonly string[],
  names: readonly string[] = [],
): { readonly ReceiptHandle: string } & Record<string, unknown> {
  const system = message.systemProperties
  const {
    attributes,
    traceHeader,
    messageGroup,
    deduplicationId,
    sourceQueue,
    earlierReceives = 0,
  } = contentOf(message)
  const Body = bodyOf(message, attributes)
  const all = {
    SenderId: ACCOUNT,
    SentTimestamp: system.bornTimestamp,
    ApproximateReceiveCount: earlierReceives + system.deliveryAttempt,
    ApproximateFirstReceiveTimestamp: system.firstDeliveryTimestamp ?? Date.now(),
    MessageGroupId: asXmlText(system.messageGroup) || messageGroup,
    MessageDeduplicationId: deduplicationId ?? (system.deduplicationId || undefined),
    SequenceNumber: queue.isFifo ? sequenceNumberOf(system.queueOffset) : undefined,
    AWSTraceHeader: traceHeader,
    DeadLetterQueueSourceArn: sourceQueue && arnOf(sourceQueue),
  }
  const Attributes = Object.entries(all)
    .filter(([name, value]) => value !== undefined && isWanted(name, systemNames))
    .map(([name, value]) => [name, String(value)])
  const wanted = new Map(attributes.entries().filter(([name]) => isWanted(name, names)))
  return {
    MessageId: uuidOf(system.messageId),
    ReceiptHandle: handleOf(queue, system.receiptHandle),
    MD5OfBody: md5(Body),
    Body,
    Attributes: Attributes.length > 0 ? Object.fromEntries(Attributes) : undefined,
    MD5OfMessageAttributes: digestOf(wanted),
    MessageAttributes: wanted.size > 0 ? Object.fromEntries(wanted) : undefined,
  }
}

function isWanted(name: string, patterns: readonly string[]): boolean {
  return patterns.some(
    (one) =>
      one === name ||
      one === 'All' ||
      one === '*' ||
      (one.endsWith('.*') && name.startsWith(one.slice(0, -2))),
  )
}
