/**
 * The actions and their parameters, for both encodings. Invariant: a request that passes has every
 * required parameter, each of its type and in its range, and no unknown one.
 */
import { SQS_RANGES, SqsAttribute } from '@ringledger/protocol'
import { invalid, quoted, SqsError } from './errors.ts'

export interface AttributeValue {
  readonly DataType: string
  readonly StringValue?: string
  /** In base64. */
  readonly BinaryValue?: string
}
export type MessageAttributes = ReadonlyMap<string, AttributeValue>

export interface SentEntry {
  readonly MessageBody: string
  readonly DelaySeconds?: number
  readonly MessageAttributes?: MessageAttributes
  readonly MessageSystemAttributes?: MessageAttributes
  readonly MessageDeduplicationId?: string
  readonly MessageGroupId?: string
}

export interface HandleEntry {
  readonly ReceiptHandle: string
}

export interface VisibilityEntry extends HandleEntry {
  readonly VisibilityTimeout?: number
}

export interface OfQueue {
  readonly QueueUrl: string
}

export interface Batch<Entry> extends OfQueue {
  readonly Entries?: readonly (Entry & { readonly Id: string })[]
}

export interface Page {
  readonly NextToken?: string
  readonly MaxResults?: number
}

type Names = readonly string[]
type QueueAttributes = ReadonlyMap<string, string>

export interface Requests {
  CancelMessageMoveTask: { TaskHandle: string }
  ChangeMessageVisibility: OfQueue & VisibilityEntry
  ChangeMessageVisibilityBatch: Batch<VisibilityEntry>
  CreateQueue: { QueueName: string; Attributes?: QueueAttributes; tags?: QueueAttributes }
  DeleteMessage: OfQueue & HandleEntry
  DeleteMessageBatch: Batch<HandleEntry>
  DeleteQueue: OfQueue
  GetQueueAttributes: OfQueue & { AttributeNames?: Names }
  GetQueueUrl: { QueueName: string }
  ListDeadLetterSourceQueues: OfQueue & Page
  ListMessageMoveTasks: { SourceArn: string }
  ListQueues: Page & { QueueNamePrefix?: string }
  ListQueueTags: OfQueue
  PurgeQueue: OfQueue
  ReceiveMessage: OfQueue & {
    AttributeNames?: Names
    MessageSystemAttributeNames?: Names
    MessageAttributeNames?: Names
    MaxNumberOfMessages?: number
    VisibilityTimeout?: number
    WaitTimeSeconds?: number
    ReceiveRequestAttemptId?: string
  }
  SendMessage: OfQueue & SentEntry
  SendMessageBatch: Batch<SentEntry>
  SetQueueAttributes: OfQueue & { Attributes: QueueAttributes }
  StartMessageMoveTask: {
    SourceArn: string
    DestinationArn?: string
    MaxNumberOfMessagesPerSecond?: number
  }
  TagQueue: OfQueue & { Tags: QueueAttributes }
  UntagQueue: OfQueue & { TagKeys: Names }
}
export type Action = keyof Requests

export interface Range {
  readonly least: number
  readonly most: number
}

/** Returns the checked value. `path` names it in errors. */
type Reader = (value: unknown, path: string) => unknown

export const MAX_BATCH_ENTRIES = 10
export const MAX_PAGE_ENTRIES = 1_000
/** Of any list or map. */
const MAX_ELEMENTS = 100

/** PHP's clients write a number where the application has passed one. */
const text: Reader = (value, path) => {
  if (typeof value === 'string') return value
  if (typeof value === 'boolean' || Number.isSafeInteger(value)) return String(value)
  throw invalid(`${path} must be a string`)
}

const integer: Reader = (value, path) => {
  const number = typeof value === 'string' && /^-?\d{1,15}$/.test(value) ? Number(value) : value
  if (Number.isSafeInteger(number)) return number
  throw invalid(`${path} must be a whole number`)
}

/** @throws SqsError */
export function inRange(name: string, value: number, { least, most }: Range): number {
  if (value >= least && value <= most) return value
  throw invalid(`${name} is ${value}, and must be from ${least} to ${most}`)
}

function ranged(range: Range): Reader {
  return (value, path) => inRange(path, integer(value, path) as number, range)
}

/** The Query protocol writes an empty list or map as '', and PHP an empty map as []. */
function isEmpty(value: unknown): boolean {
  return value === '' || (Array.isArray(value) && value.length === 0)
}

function membersOf(value: unknown, path: string): [string, unknown][] {
  if (isEmpty(value)) return []
  if (typeof value !== 'object' || value === null || Array.isArray(value)) {
    throw invalid(`${path || 'the request'} must be an object`)
  }
  const members = Object.entries(value)
  if (members.length <= MAX_ELEMENTS) return members
  throw invalid(`${path || 'the request'} has more than ${MAX_ELEMENTS} members`)
}

function list(element: Reader): Reader {
  return (value, path) => {
    if (isEmpty(value)) return []
    if (!Array.isArray(value)) throw invalid(`${path} must be a list`)
    if (value.length > MAX_ELEMENTS) throw invalid(`${path} has more than ${MAX_ELEMENTS} elements`)
    return value.map((one, at) => element(one, `${path}.${at + 1}`))
  }
}

function map(element: Reader): Reader {
  return (value, path) =>
    new Map(
      membersOf(value, path).map(([name, one]) => [name, element(one, `${path}.${quoted(name)}`)]),
    )
}

type Members = Readonly<Record<string, Reader>>

function structure(required: Members, optional: Members = {}): Reader {
  const readers = new Map(Object.entries({ ...required, ...optional }))
  const needed = Object.keys(required)
  return (value, path) => {
    const prefix = path === '' ? '' : `${path}.`
    const read: Record<string, unknown> = {}
    for (const [name, member] of membersOf(value, path)) {
      const reader = readers.get(name)
      if (reader === undefined) throw invalid(`the parameter ${prefix}${quoted(name)} is not known`)
      if (member !== null) read[name] = reader(member, prefix + name)
    }
    const missing = needed.find((name) => read[name] === undefined)
    if (missing === undefined) return read
    throw new SqsError('MissingParameter', `the request must contain ${prefix}${missing}`)
  }
}

function batch(required: Members, optional?: Members): Reader {
  const entries = list(structure({ Id: text, ...required }, optional))
  const Entries: Reader = (value, path) => {
    if (!Array.isArray(value) || value.length <= MAX_BATCH_ENTRIES) return entries(value, path)
    const problem = `the batch has ${value.length} entries, and the limit is ${MAX_BATCH_ENTRIES}`
    throw new SqsError('TooManyEntriesInBatchRequest', problem)
  }
  return structure({ QueueUrl: text }, { Entries })
}

/** Amazon reserves these members, and some clients send them empty. */
const reserved: Reader = (value, path) => {
  if (isEmpty(value)) return undefined
  throw new SqsError('UnsupportedOperation', `${path} is not supported`)
}

const names = list(text)
const attributes = map(
  structure(
    { DataType: text },
    {
      StringValue: text,
      BinaryValue: text,
      StringListValues: reserved,
      BinaryListValues: reserved,
    },
  ),
)
const QUEUE = { QueueUrl: text }
const HANDLE = { ReceiptHandle: text }
const PAGE = { NextToken: text, MaxResults: ranged({ least: 1, most: MAX_PAGE_ENTRIES }) }
/** The ranges of entries are checked later, because each entry of a batch fails on its own. */
const SENT = {
  DelaySeconds: integer,
  MessageAttributes: attributes,
  MessageSystemAttributes: attributes,
  MessageDeduplicationId: text,
  MessageGroupId: text,
}

const READERS: Readonly<Record<Action, Reader>> = {
  CancelMessageMoveTask: structure({ TaskHandle: text }),
  ChangeMessageVisibility: structure({ ...QUEUE, ...HANDLE, VisibilityTimeout: integer }),
  ChangeMessageVisibilityBatch: batch(HANDLE, { VisibilityTimeout: integer }),
  CreateQueue: structure({ QueueName: text }, { Attributes: map(text), tags: map(text) }),
  DeleteMessage: structure({ ...QUEUE, ...HANDLE }),
  DeleteMessageBatch: batch(HANDLE),
  DeleteQueue: structure(QUEUE),
  GetQueueAttributes: structure(QUEUE, { AttributeNames: names }),
  GetQueueUrl: structure({ QueueName: text }, { QueueOwnerAWSAccountId: text }),
  ListDeadLetterSourceQueues: structure(QUEUE, PAGE),
  ListMessageMoveTasks: structure(
    { SourceArn: text },
    { MaxResults: ranged({ least: 1, most: 10 }) },
  ),
  ListQueues: structure({}, { ...PAGE, QueueNamePrefix: text }),
  ListQueueTags: structure(QUEUE),
  PurgeQueue: structure(QUEUE),
  ReceiveMessage: structure(QUEUE, {
    AttributeNames: names,
    MessageSystemAttributeNames: names,
    MessageAttributeNames: names,
    MaxNumberOfMessages: ranged({ least: 1, most: MAX_BATCH_ENTRIES }),
    VisibilityTimeout: ranged(SQS_RANGES[SqsAttribute.VISIBILITY]),
    WaitTimeSeconds: ranged(SQS_RANGES[SqsAttribute.WAIT]),
    ReceiveRequestAttemptId: text,
  }),
  SendMessage: structure({ ...QUEUE, MessageBody: text }, SENT),
  SendMessageBatch: batch({ MessageBody: text }, SENT),
  SetQueueAttributes: structure({ ...QUEUE, Attributes: map(text) }),
  StartMessageMoveTask: structure(
    { SourceArn: text },
    { DestinationArn: text, MaxNumberOfMessagesPerSecond: ranged({ least: 1, most: 500 }) },
  ),
  TagQueue: structure({ ...QUEUE, Tags: map(text) }),
  UntagQueue: structure({ ...QUEUE, TagKeys: names }),
}

/** @throws SqsError */
export function readAction(name: unknown): Action {
  if (typeof name !== 'string' || name === '') {
    throw new SqsError('MissingAction', 'the request has neither Action nor X-Amz-Target')
  }
  if (Object.hasOwn(READERS, name)) return name as Action
  const supported = Object.keys(READERS).join(', ')
  throw new SqsError('UnsupportedOperation', `${quoted(name)} is not supported; use ${supported}`)
}

const WITHOUT_QUEUE: ReadonlySet<Action> = new Set([
  'CancelMessageMoveTask',
  'CreateQueue',
  'GetQueueUrl',
  'ListMessageMoveTasks',
  'ListQueues',
  'StartMessageMoveTask',
])

/** `path`: of the request's URL, which may stand for `QueueUrl`. @throws SqsError */
export function readRequest<Name extends Action>(
  action: Name,
  { Action: _action, Version: _version, ...fields }: Record<string, unknown>,
  path: string,
): Requests[Name] {
  if (path !== '/' && !WITHOUT_QUEUE.has(action)) fields.QueueUrl ??= path
  return READERS[action](fields, '') as Requests[Name]
}
