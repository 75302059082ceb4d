/** Generates send frames for tests, both typical and unusual ones. */
import { randomBetween } from '@ringledger/base'
import {
  decodeCommand,
  encodeBatch,
  encodeBinaryCommand,
  SerializeType,
  signatureOf,
} from '@ringledger/protocol'
import { TOPICS } from './bulk-world-fake.ts'

export const NOW_MS = 1_790_000_000_000
export const SHORT_NAMES = 'abcdefghijklm'
const LONG_NAMES: readonly string[] = [
  'producerGroup',
  'topic',
  'defaultTopic',
  'defaultTopicQueueNums',
  'queueId',
  'sysFlag',
  'bornTimestamp',
  'flag',
  'properties',
  'reconsumeTimes',
  'unitMode',
  'maxReconsumeTimes',
  'batch',
]

export function frame(header: string, body: Buffer): Buffer {
  const text = Buffer.from(header)
  const start = Buffer.alloc(8)
  start.writeUInt32BE(4 + text.length + body.length, 0)
  start.writeUInt32BE(text.length, 4)
  return Buffer.concat([start, text, body])
}

function pick<T>(random: () => number, items: readonly T[]): T {
  return items[Math.floor(random() * items.length)]!
}

/** Properties of sends that wait in a system topic, or choose their queue. */
const ROUTED: readonly (readonly [string, string])[][] = [
  [['DELAY', '1']],
  [['DELAY', '18']],
  [['TIMER_DELAY_SEC', '7']],
  [['TIMER_DELAY_MS', '1']],
  [['TIMER_DELAY_MS', '34560000000']],
  [['TIMER_DELIVER_MS', '1795407240000']],
  [['TIMER_DELIVER_MS', '1795407299123']],
  [
    ['TRAN_MSG', 'true'],
    ['PGROUP', 'group'],
  ],
  [['_SYS_MSG_PRIORITY_', '2']],
  [['_SYS_MSG_PRIORITY_', '99']],
]
/** What may come with them, or replace their value. */
const ODD_NAMES: readonly string[] = [
  ...['DELAY', 'TIMER_DELAY_MS', 'TIMER_OUT_MS', 'TIMER_DEL_UNIQKEY', 'TRAN_MSG', 'PGROUP'],
  ...['__transactionId__', 'TRANSACTION_CHECK_TIMES', '1ST_POP_TIME', '__SHARDINGKEY', 'DELAYED'],
]
const ODD_VALUES = [
  '0',
  '-1',
  '+2',
  '03',
  '19',
  '34560000001',
  '1795407239000',
  'TRUE',
  'false',
  '1.5',
]

/** Properties as clients write them, and now and then what only the broker thread may store. */
function properties(random: () => number, hasKey: boolean, rare: Rare): string {
  const unusual = ['DELAY', 'TRAN_MSG', 'INNER_NUM', 'E_T', 'CLUSTER', '__CRC32#', 'TIMER_DELAY_MS']
  const names = ['TAGS', 'KEYS', 'WAIT', 'INSTANCE_ID', 'user', 'E', 'D', 'CORRELATION_ID', 'MSG']
  const found = new Map<string, string>()
  if (hasKey) found.set('UNIQ_KEY', `7F00000100${Math.floor(random() * 1e9)}`)
  for (let count = randomBetween(random, 0, 5); count > 0; count--) {
    const value = random() < 0.1 ? 'grün "x"\\ \n/' : 'v'.repeat(randomBetween(random, 1, 40))
    found.set(rare(pick(random, names), ...unusual), value)
  }
  for (const [name, value] of hasKey && random() < 0.3 ? pick(random, ROUTED) : []) {
    found.set(name, rare(value, ...ODD_VALUES))
    const odd = rare('', ...ODD_NAMES)
    if (odd !== '') found.set(odd, pick(random, ODD_VALUES))
  }
  const text = [...found].map(([name, value]) => `${name}\u0001${value}`).join('\u0002')
  return text + (text !== '' && random() < 0.7 ? '\u0002' : '')
}

/** Mostly gives the usual value. */
type Rare = (usual: string, ...others: string[]) => string

export interface RandomSend {
  readonly frame: Buffer
  /** It qualifies for the fast path. */
  readonly isUsual: boolean
}

/** A send of code 310 or 10; `rareness`: how often a value is an unusual one. */
export function randomSend(random: () => number, rareness = 0.04, hasKey = true): RandomSend {
  const isLong = random() < 0.3
  let isUsual = true
  const rare: Rare = (usual, ...others) => {
    if (random() >= rareness) return usual
    isUsual = false
    return pick(random, others)
  }
  const text = properties(random, hasKey, rare)
  const prepared = text.includes('TRAN_MSG') && random() < 0.8 ? ['4', '5'] : undefined
  const values = [
    'group',
    rare(TOPICS[random() < 0.5 ? 0 : 2]!, 'a', 'unknown', 'grün'),
    'TBW102',
    '4',
    rare(String(randomBetween(random, 0, 3)), '-1', '9', '007', '2147483648'),
    rare(pick(random, prepared ?? ['0', '1', '257']), '4', '12', '16', '128'),
    rare(String(NOW_MS - randomBetween(random, 0, 1e6)), '0', '99999999999999999'),
    pick(random, ['0', '0', '0', '-5', '2147483647', '-2147483648']),
    text,
    rare('0', '3'),
    'false',
    '16',
    rare('false', 'true'),
  ]
  const fields = values.map((value, at): [string, unknown] => [
    isLong ? LONG_NAMES[at]! : SHORT_NAMES[at]!,
    random() < 0.2 && /^-?(0|[1-9]\d{0,8}|true|false)$/.test(value) ? JSON.parse(value) : value,
  ])
  const optional = random() < 0.3 ? fields.filter((_, at) => at < 9 || random() < 0.5) : fields
  const header = JSON.stringify({
    code: isLong ? 10 : 310,
    extFields: Object.fromEntries(optional),
    flag: random() < 0.05 ? 2 : 0,
    language: 'JAVA',
    opaque: Math.floor(random() * 2 ** 31) - (random() < 0.1 ? 2 ** 31 : 0),
    serializeTypeCurrentRPC: 'JSON',
    version: 493,
  })
  const body = Buffer.alloc(randomBetween(random, 0, rare('', 'x') === 'x' ? 17_000 : 1500))
  for (let at = 0; at < body.length; at++) body[at] = random() * 256
  // The C++ client ends the line.
  const plain = frame(random() < 0.1 ? `${header}\n` : header, body)
  return { frame: random() < 0.2 ? inBinaryForm(plain) : plain, isUsual }
}

/** The same with a header in RocketMQ's binary form. */
function inBinaryForm(plain: Buffer): Buffer {
  const { code, opaque, flag, ext, body } = decodeCommand(plain)
  return encodeBinaryCommand({ code, opaque, flag, ext, body })
}

/** A batch, with or without a key of its own. */
export function randomBatch(random: () => number): RandomSend {
  const elements = Array.from({ length: randomBetween(random, 1, 70) }, (_, at) => ({
    flag: at,
    body: Buffer.alloc(randomBetween(random, 0, 300), at),
    properties: Buffer.from(`UNIQ_KEY\u0001K${at}\u0002DELAY\u00013`),
  }))
  const queueId = String(randomBetween(random, 0, 3))
  const properties = pick(random, ['', 'UNIQ_KEY\u0001OfTheBatch', 'WAIT\u0001true\u0002'])
  const values = ['group', 'orders', 'TBW102', '4', queueId, '0', String(NOW_MS), '0', properties]
  const fields = values.map((value, at) => [SHORT_NAMES[at], value])
  const opaque = Math.floor(random() * 2 ** 31)
  const header = { code: 320, extFields: Object.fromEntries(fields), flag: 0, opaque }
  const body = encodeBatch(elements)
  // Longer ones are rejected.
  return { frame: frame(JSON.stringify(header), body), isUsual: body.length < 16_384 }
}

export function send(random: () => number): Buffer {
  return randomSend(random).frame
}

export const SECRETS: Readonly<Record<string, string>> = {
  shop: 'shop-secret',
  'x shop': 'another secret, and one that is longer than a block of the hash, which has 64 bytes',
  k: 'ü',
}

interface Signer {
  readonly username?: string
  readonly secretKey?: string
  readonly flag?: number
  /** More fields, anywhere among the others. */
  readonly more?: Readonly<Record<string, string>>
}

/** The same send with an access key and a signature, which stand anywhere among its fields. */
export function sign(plain: Buffer, random: () => number, signer: Signer = {}): Buffer {
  const { username = 'shop', secretKey = SECRETS[username] ?? '', more = {} } = signer
  const { ext, body, version, code, opaque, serializeType, ...rest } = decodeCommand(plain)
  const isJson = serializeType === SerializeType.JSON
  const headerBytes = plain.readUInt32BE(4)
  const header = isJson ? JSON.parse(plain.toString('utf8', 8, 8 + headerBytes)) : undefined
  const added: Record<string, string> = { AccessKey: username, ...more }
  added.Signature = signatureOf(secretKey, { ext: { ...ext, ...added }, body, version })
  const fields = Object.entries(header?.extFields ?? ext)
  for (const field of Object.entries(added)) {
    fields.splice(randomBetween(random, 0, fields.length), 0, field)
  }
  const flag = signer.flag ?? rest.flag
  if (!isJson) {
    const all = Object.fromEntries(fields) as Record<string, string>
    return encodeBinaryCommand({ code, opaque, flag, version, ext: all, body })
  }
  return frame(JSON.stringify({ ...header, flag, extFields: Object.fromEntries(fields) }), body)
}
