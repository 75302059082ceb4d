/**
 * Generates the tables of docs/reference/requests.md from the handlers, so that the page cannot
 * list an unsupported request as supported. `npm run docs` writes them, and test/conventions
 * checks them.
 */

import { TestBroker } from '../packages/broker/src/service/broker-agent-fake.ts'
import { RequestError } from '../packages/broker/src/service/common/context/request.ts'
import type { WholeContext } from '../packages/broker/src/service/create-context.ts'
import { isLikelySend } from '../packages/broker/src/sockets/likely-sends.ts'
import { handlers as nameServerHandlers } from '../packages/name-server/src/handlers/index.ts'
import {
  encodeCommand,
  RequestCode,
  ResponseCode,
  SUPPORTED_REQUESTS,
  UNANSWERED_REQUESTS,
} from '../packages/protocol/src/index.ts'

/** Handlers that always reject. The reason is obtained by calling them. */
const REJECTING: readonly number[] = [RequestCode.GET_BROKER_HA_STATUS]
/** Only for requests whose name does not say it all. */
const NOTES: ReadonlyMap<number, string> = new Map<number, string>([
  [
    RequestCode.UPDATE_BROKER_CONFIG,
    'the settings marked ↻ in `docs/reference/settings.md`. Code 10: changed, but not persisted',
  ],
  [
    RequestCode.CLEAN_EXPIRED_CONSUMEQUEUE,
    'deletes files on the replica that receives it; maximum offsets are kept',
  ],
  [RequestCode.CLEAN_UNUSED_TOPIC, 'success: there is nothing to clean'],
  [
    RequestCode.DELETE_EXPIRED_COMMITLOG,
    'on the replica that receives it; with `dryRun=true`, only returns the `segmentCount` that was left after the previous request, or -1',
  ],
  [
    RequestCode.GET_EXPIRING_MESSAGES,
    'the unconsumed messages that a retention period would delete',
  ],
  [RequestCode.GET_CONSUMED_POSITION, 'up to where every consumer group has consumed the log'],
  [
    RequestCode.DELETE_CONSUMED_COMMITLOG,
    'deletes the segments below that position, on the replica that receives it; `segmentCount` and `dryRun` as in 329',
  ],
  [RequestCode.QUERY_TOPIC_CONSUME_BY_WHO, 'without `topic`: the consumer groups of every topic'],
  [RequestCode.GET_CONSUMER_RUNNING_INFO, 'forwarded to the client'],
  [RequestCode.CONSUME_MESSAGE_DIRECTLY, 'forwarded to the client'],
  [
    RequestCode.CONTROLLER_ELECT_MASTER,
    'transfers leadership to a follower; on the leader, or with `forward=true` on any replica',
  ],
  [RequestCode.CONTROLLER_GET_METADATA_INFO, 'on the leader, which names itself as the controller'],
  [RequestCode.RECALL_MESSAGE, '16 `NO_PERMISSION` with `recallMessageEnable=false`'],
  [RequestCode.QUERY_HELD_MESSAGES, 'timer, delayed and half messages by key'],
  [RequestCode.SETTLE_ROUTES, 'defers rebalancing during `spread` and `drain`'],
  [
    RequestCode.DELETE_TOPIC_IN_BROKER_LIST,
    'RocketMQ 5.5.1: 215 for up to 10,000 names in `topicList`',
  ],
  [
    RequestCode.DELETE_SUBSCRIPTION_GROUP_LIST,
    'RocketMQ 5.5.1: 207 for up to 10,000 names in `groupNameList`',
  ],
])
const SERVERS = new Map(SUPPORTED_REQUESTS.map(({ code, server }) => [code, server]))
const BEGIN = (name: string) => `<!-- ${name}: made by npm run docs -->\n`
const END = (name: string) => `<!-- end of ${name} -->`

const brokerHandlers = handlersOfBroker()
const nameOf = new Map<number, string>(
  Object.entries(RequestCode).map(([name, code]) => [code, name]),
)

/** The document with its tables brought up to date. @throws Error when it lacks a place for one. */
export function withTables(document: string): string {
  let text = document
  for (const [name, table] of Object.entries(tables())) {
    const start = text.indexOf(BEGIN(name))
    const end = text.indexOf(END(name))
    if (start < 0 || end < start) throw new Error(`the document has no marker for "${name}"`)
    text = `${text.slice(0, start)}${BEGIN(name)}${table}${text.slice(end)}`
  }
  return text
}

function tables(): Record<string, string> {
  const byBroker = codesOf(brokerHandlers)
  const byNameServer = codesOf(nameServerHandlers)
  return {
    broker: table(
      ['A follower', 'Requests'],
      Array.from(Map.groupBy(byBroker, atFollower), ([action, codes]) => [action, listOf(codes)]),
    ),
    notes: table(
      ['Request', 'Note'],
      byBroker.map((code) => [listOf([code]), noteOf(code)]).filter(([, note]) => note !== ''),
    ),
    'name server': `${listOf(byNameServer)}\n`,
    unanswered: table(
      ['Requests', 'Reason'],
      UNANSWERED_REQUESTS.map(([why, names]) => [
        listOf(names.map((name) => RequestCode[name])),
        why,
      ]),
    ),
  }
}

function listOf(codes: readonly number[]): string {
  return codes.map((code) => `${code} \`${nameOf.get(code)}\``).join(', ')
}

function handlersOfBroker(): TestBroker['agent']['handlers'] {
  const broker = new TestBroker()
  broker.close()
  return broker.agent.handlers
}

function codesOf(handlers: ReadonlyMap<number, unknown>): number[] {
  return [...handlers.keys()].sort((left, right) => left - right)
}

function atFollower(code: number): string {
  const server = SERVERS.get(code)
  if (server === 'leader') return 'rejects'
  return server === 'forwarded' ? 'forwards' : 'serves'
}

function noteOf(code: number): string {
  const usual = mayTakeFastPath(code) ? 'may take the fast path' : ''
  if (!REJECTING.includes(code)) return NOTES.get(code) ?? usual
  const response = rejectionOf(code)
  const name = Object.entries(ResponseCode).find(([, value]) => value === response)?.[0]
  return `always ${response} \`${name}\``
}

/**
 * The code with which a handler rejects every request.
 * @throws Error if it serves the request.
 */
function rejectionOf(code: number): number {
  const ticket = { connectionId: 1, opaque: 1, oneWay: false, code }
  const request = { ticket, code, version: 0, language: 'JAVA', ext: {}, body: Buffer.alloc(0) }
  const role = { role: 'follower', term: 1, leaderId: 'n0' }
  try {
    brokerHandlers.get(code)?.(request, { role } as unknown as WholeContext)
  } catch (error) {
    if (error instanceof RequestError) return error.code
    throw error
  }
  throw new Error(`${code} no longer rejects every request`)
}

/** Asks the core thread's look at what sockets bring. */
function mayTakeFastPath(code: number): boolean {
  const frame = encodeCommand({ code, opaque: 1 })
  return isLikelySend(frame, 0, frame.length)
}

function table(head: readonly string[], rows: readonly (readonly string[])[]): string {
  const lines = [head, head.map(() => '---'), ...rows].map((cells) => `| ${cells.join(' | ')} |`)
  return `${lines.join('\n')}\n`
}

/** Where the table of requests disagrees with the handlers. */
export function disagreements(
  ofBroker: ReadonlyMap<number, unknown> = brokerHandlers,
  ofNameServer: ReadonlyMap<number, unknown> = nameServerHandlers,
): string[] {
  return Object.entries(RequestCode).flatMap(([name, code]) => {
    const server = SERVERS.get(code)
    const listed = server === undefined || server === 'name server' ? server : 'broker'
    const handled = ofBroker.has(code)
      ? 'broker'
      : ofNameServer.has(code)
        ? 'name server'
        : undefined
    if (listed === handled) return []
    return `${name} has ${handled ? `a handler in the ${handled}` : 'no handler'}: correct its row in packages/protocol/src/remoting/request-table.ts, then npm run docs`
  })
}
