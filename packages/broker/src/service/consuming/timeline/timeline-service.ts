/**
 * QUERY_MESSAGE_TIMELINE (900020) and QUERY_HELD_MESSAGES (900021). Invariants: only the leader
 * builds a timeline, because only it knows what is in flight; a timeline names only the consumer
 * groups that its caller may see.
 */
import {
  decodeMessage,
  extInt,
  extLong,
  PropertyName,
  parseOffsetMessageId,
  RequestCode,
  ResponseCode,
  requireExt,
} from '@ringledger/protocol'
import type { IndexedMessage } from '@ringledger/store'
import { consumerGroupNeed, metadataNeed } from '../../common/context/authorize.ts'
import type { BrokerService } from '../../common/context/broker-service.ts'
import { type BrokerRequest, RequestError, type Response } from '../../common/context/request.ts'
import { callback, type Steps } from '../../common/context/sliced-requests.ts'
import type { Needs, SlicedHandler } from '../context.ts'
import {
  HOLDING_TOPICS,
  inLogOrder,
  isRecall,
  realTopicOf,
  type StoreContext,
  step,
} from './copies.ts'
import { MAX_GROUPS, TimelineBuilder, type TimelineContext } from './timeline.ts'

const DISPATCH_WAIT_MS = 2_000
/** Searches that wait for the disk keep what they have found so far. */
const MAX_SEARCHES = 32
const MAX_HELD = 64
/** Per holding topic. Those of other topics may have the same key. */
const MAX_CANDIDATES = 1_024
const MAX_HELD_BYTES = 4 * 1024 * 1024

type TimelineServiceContext = TimelineContext & Needs<'access' | 'role'>

interface DispatchWait {
  readonly position: number
  readonly untilMs: number
  resume(isDispatched: boolean): void
}

export class TimelineService implements BrokerService {
  readonly runsOn = 'leader'
  readonly handlers: ReadonlyMap<number, SlicedHandler>
  readonly #context: TimelineServiceContext
  /** In order of both position and time. */
  readonly #waits: DispatchWait[] = []
  readonly #searches = new Set<BrokerRequest>()

  constructor(context: TimelineServiceContext) {
    this.#context = context
    this.handlers = new Map([
      [RequestCode.QUERY_MESSAGE_TIMELINE, this.#limited((request) => this.#respond(request))],
      [RequestCode.QUERY_HELD_MESSAGES, this.#limited((request) => heldMessages(request, context))],
    ])
  }

  #limited(search: (request: BrokerRequest) => Steps<Response>): SlicedHandler {
    const searches = this.#searches
    return function* (request) {
      if (searches.size >= MAX_SEARCHES) {
        throw new RequestError(ResponseCode.SYSTEM_BUSY, `${MAX_SEARCHES} searches are in progress`)
      }
      searches.add(request)
      try {
        return yield* search(request)
      } finally {
        searches.delete(request)
      }
    }
  }

  get nextMs(): number {
    return this.#waits[0]?.untilMs ?? Number.POSITIVE_INFINITY
  }

  duty(nowMs: number): boolean {
    const [wait] = this.#waits
    if (wait === undefined) return false
    const isDispatched = wait.position <= this.#context.store.dispatchedPosition
    if (!isDispatched && nowMs < wait.untilMs) return false
    this.#waits.shift()
    wait.resume(isDispatched)
    return true
  }

  stop(): void {
    for (const { resume } of this.#waits.splice(0)) resume(false)
  }

  *#respond({ code, ext, caller }: BrokerRequest): Steps<Response> {
    const { access, role } = this.#context
    const { scope } = role
    const offsetMessageId = requireExt(ext, 'offsetMsgId').toUpperCase()
    const builder = new TimelineBuilder(this.#context, {
      topic: requireExt(ext, 'topic'),
      uniqueKey: ext.uniqueKey || undefined,
      bodyCrc: extLong(ext, 'bodyCrc'),
      offsetMessageId,
      physicalOffset: parseOffsetMessageId(offsetMessageId).physicalOffset,
      group: ext.consumerGroup || undefined,
      otherGroups: (ext.otherGroups ?? '').split(',', MAX_GROUPS).filter((name) => name !== ''),
      maySee: (group) =>
        access?.gate.allows(caller, code, metadataNeed(consumerGroupNeed(group, ['Get']))) ?? true,
      dispatched: (position) => this.#dispatched(position),
    })
    if (!role.serving) throw unavailable()
    const timeline = yield* builder.build()
    yield
    if (scope.isOver) throw unavailable()
    return { code: ResponseCode.SUCCESS, body: Buffer.from(JSON.stringify(timeline)) }
  }

  *#dispatched(position: number): Steps {
    const { clock, role, store } = this.#context
    if (!role.serving) throw unavailable()
    if (position <= store.dispatchedPosition) return
    const untilMs = clock.monotonicMs() + DISPATCH_WAIT_MS
    const isDispatched = yield* callback<boolean>((resume) => {
      this.#waits.push({ position, untilMs, resume })
    })
    if (!isDispatched) throw unavailable()
  }
}

function unavailable(): RequestError {
  return new RequestError(
    ResponseCode.SERVICE_NOT_AVAILABLE,
    'a timeline needs a leader that commits, and this replica is none at the moment',
  )
}

/**
 * Like QUERY_MESSAGE, for the timer, delayed and half messages of a topic, whatever their outcome.
 * The key index has them under the system topic in which they wait.
 */
function* heldMessages({ ext }: BrokerRequest, context: StoreContext): Steps<Response> {
  const topic = requireExt(ext, 'topic')
  const key = requireExt(ext, 'key')
  const maxCount = Math.min(Math.max(extInt(ext, 'maxNum'), 1), MAX_HELD)
  const beginMs = extLong(ext, 'beginTimestamp')
  const endMs = extLong(ext, 'endTimestamp')
  const candidates = new Map<number, IndexedMessage>()
  for (const name of HOLDING_TOPICS) {
    const query = (): IndexedMessage[] =>
      context.store.findByKey(name, key, MAX_CANDIDATES, beginMs, endMs)
    for (const found of yield* step(context, query)) candidates.set(found.physicalOffset, found)
  }
  const held: Buffer[] = []
  let sizeBytes = 0
  for (const { read } of [...candidates.values()].sort(inLogOrder).reverse()) {
    const bytes = yield* step(context, read)
    if (bytes === undefined) continue
    const message = decodeMessage(bytes, 0)
    const { properties } = message
    const keys = properties.get(PropertyName.KEYS)?.split(' ') ?? []
    const hasKey = properties.get(PropertyName.UNIQ_KEY) === key || keys.includes(key)
    const isHeld = HOLDING_TOPICS.includes(message.topic) && !isRecall(properties)
    if (!hasKey || !isHeld || realTopicOf(message) !== topic) continue
    sizeBytes += bytes.length
    if (held.length > 0 && sizeBytes > MAX_HELD_BYTES) break
    if (held.push(bytes) === maxCount) break
  }
  return { code: ResponseCode.SUCCESS, body: Buffer.concat(held) }
}
