/**
 * The parsers and evaluators of RingLedger that read lists, nested values or texts of any length.
 * A new one needs one row, with a few short samples that together use its whole grammar.
 */
import assert from 'node:assert/strict'
import { deflateSync, gzipSync } from 'node:zlib'
import * as acl from '../../packages/acl/src/acl-syntax.ts'
import { parseAclFile } from '../../packages/acl/src/files/acl-yaml.ts'
import { AddressAllowlist } from '../../packages/acl/src/files/white-addresses.ts'
import * as base from '../../packages/base/src/index.ts'
import { SendWorld } from '../../packages/broker/src/core/bulk-world-fake.ts'
import { changedAttributes } from '../../packages/broker/src/service/common/configs/admin-topic-attributes.ts'
import { listInBody } from '../../packages/broker/src/service/common/configs/body-list.ts'
import { passesFilter } from '../../packages/broker/src/service/consuming/filters/message-filter.ts'
import { parseFilter } from '../../packages/broker/src/service/consuming/filters/parser.ts'
import { filterProgram } from '../../packages/broker/src/service/consuming/filters/program.ts'
import { subscriptionOf } from '../../packages/broker/src/service/consuming/groups/members/heartbeat.ts'
import { filterKey } from '../../packages/broker/src/service/consuming/groups/members/subscription.ts'
import { readBatch } from '../../packages/broker/src/service/consuming/pop/model/ack-request.ts'
import { readReceipt } from '../../packages/broker/src/service/consuming/pop/model/receipt.ts'
import { readHandle } from '../../packages/broker/src/service/grpc/receipts.ts'
import { readRecallHandle } from '../../packages/broker/src/service/producing/timers/timer-message.ts'
import { readOp } from '../../packages/broker/src/service/producing/transactions/op-messages.ts'
import { readAck } from '../../packages/broker/src/shared/grpc/ack-fields.ts'
import { readAuthorization } from '../../packages/broker/src/shared/grpc/call-header.ts'
import { RemotingPreparer } from '../../packages/broker/src/shared/pop/remoting-preparer.ts'
import { scanPull } from '../../packages/broker/src/shared/pull-header.ts'
import { HeaderReader } from '../../packages/grpc/src/hpack/header-reader.ts'
import { readHuffman } from '../../packages/grpc/src/hpack/huffman.ts'
import { Http2Connection } from '../../packages/grpc/src/http2/connection.ts'
import { CountedBudget, FakeSink } from '../../packages/grpc/src/http2/echo-fake.ts'
import { FrameError } from '../../packages/grpc/src/http2/frame-check.ts'
import { FrameFlag, FrameType, PREFACE } from '../../packages/grpc/src/http2/frames.ts'
import { MessageReader } from '../../packages/grpc/src/http2/message-reader.ts'
import { proto } from '../../packages/grpc/src/rocketmq/schema.ts'
import { tableOf } from '../../packages/messaging/src/pop.ts'
import { readRegistration } from '../../packages/name-server/src/registration.ts'
import { FrameReader, ReadBudget } from '../../packages/network/src/frame-reader.ts'
import { decodePacked } from '../../packages/network/src/peer-codec.ts'
import { PEER_HEADER_BYTES, peerFrameLength } from '../../packages/network/src/peer-frame.ts'
import { readProxyHeader } from '../../packages/network/src/tls/proxy-header.ts'
import * as protocol from '../../packages/protocol/src/index.ts'
import { decompressLz4 } from '../../packages/protocol/src/message/lz4.ts'
import { PropertyBytes } from '../../packages/protocol/src/message/property-bytes.ts'
import { HeaderScanner } from '../../packages/protocol/src/remoting/header-scanner.ts'
import { parsePeers } from '../../packages/settings/src/peers.ts'
import {
  checkAttributes,
  contentOf,
  propertiesOf,
} from '../../packages/sqs/src/actions/messages.ts'
import { readChange } from '../../packages/sqs/src/actions/queue-attributes.ts'
import { readHandle as readSqsHandle } from '../../packages/sqs/src/actions/receipts.ts'
import { readTags, tagAttributeOf } from '../../packages/sqs/src/actions/tags.ts'
import { nameIn } from '../../packages/sqs/src/cluster/queues.ts'
import { readJson } from '../../packages/sqs/src/wire/json.ts'
import { readForm, resultXml } from '../../packages/sqs/src/wire/query.ts'
import { readRequest } from '../../packages/sqs/src/wire/requests.ts'
import { readSignature, verifySignature } from '../../packages/sqs/src/wire/signature.ts'
import { verifyChecksummed } from '../../packages/store/src/state/checksummed-json.ts'
import { parseDelayLevels } from '../../packages/store/src/state/delay-levels.ts'
import type { Sample } from './shapes.ts'

export interface Parser {
  readonly samples: readonly Sample[]
  /** Only the returned function is measured. */
  prepare(text: string): () => unknown
  /** Of the large inputs, if the usual size is above a limit or takes long. */
  readonly sizeCharacters?: number
  /** Inputs above the limits in docs/reference/limits.md, and their errors. */
  readonly limits?: readonly (readonly [text: string, message: RegExp])[]
}

const ofText = (parse) => (text) => () => parse(text)
const ofBytes =
  (parse, encode = bytesOf) =>
  (text) => {
    const bytes = encode(text)
    return () => parse(bytes, 0, bytes.length)
  }
const assertRejected = (parse) => assert.throws(parse, { name: 'SqsError' })
const bytesOf = (text) => Buffer.from(text, 'latin1')
const hex = (tokens) => tokens.split(' ').map((one) => Buffer.from(one, 'hex').toString('latin1'))

function int32(value: number): string {
  const bytes = Buffer.alloc(4)
  bytes.writeInt32BE(value)
  return bytes.toString('latin1')
}

function remotingFrame(header: string, type = 0, body = ''): Buffer {
  const lengths = int32(4 + header.length + body.length) + int32((type << 24) | header.length)
  return bytesOf(lengths + header + body)
}

function storedMessage(properties: string): Buffer {
  const host = protocol.encodeHost('10.0.0.1', 1)
  const fields = { topic: 'T', body: Buffer.alloc(1), bornHost: host, storeHost: host }
  const parts = protocol.messageParts({ ...fields, properties: properties })
  const message = Buffer.alloc(protocol.messageSize(parts))
  protocol.encodeMessage(message, 0, parts)
  return message
}

/** Evaluates filters on a message, both of which may grow with the text. */
const filtering = (filtersOf, propertiesOf) => (text) => {
  const [filters, message] = [filtersOf(text).map(parseFilter), storedMessage(propertiesOf(text))]
  return () => filters.map((filter) => passesFilter(filter, message, 0))
}
const SHORT_MESSAGE = storedMessage('a\u00011\u0002')

function http2Frame(type: number, flags: number, id: number, payload = ''): string {
  return int32((payload.length << 8) | type) + String.fromCharCode(flags) + int32(id) + payload
}

const REQUEST_HEADERS = '\x83\x86\x84'
const LONG_RESPONSE = Buffer.alloc(100_000)

/** As many calls are open as the input is long, and the first waits for its window. */
function http2(text: string): () => void {
  const calls = Array.from({ length: Math.min(4_000, text.length >> 3) + 1 }, (_, at) =>
    http2Frame(FrameType.HEADERS, FrameFlag.END_HEADERS, 2 * at + 1, REQUEST_HEADERS),
  )
  const bytes = bytesOf(PREFACE + calls.join('') + text)
  return () => {
    const ignore = () => {}
    const connection = new Http2Connection({
      sink: new FakeSink(),
      handler: {
        onMessage: (call) => call.respond(LONG_RESPONSE, 0, LONG_RESPONSE.length),
        ...{ onLastMessage: ignore, onCancel: ignore, onReadEnd: ignore },
      },
      limits: { maxMessageBytes: 2 ** 20, memory: new CountedBudget(2 ** 24) },
      onBlocked: ignore,
      onFailure: (reason) => {
        throw new FrameError(0, reason)
      },
    })
    connection.take(bytes, 0, bytes.length)
  }
}

function grpcMessages(bytes: Buffer): void {
  const limits = { maxMessageBytes: 1_000, memory: new CountedBudget(2 ** 20) }
  const onProblem = ({ reason }) => {
    throw new FrameError(0, reason)
  }
  new MessageReader('gzip', limits, { onMessage() {}, onGranted() {}, onProblem }).take(bytes)
}

function gzipMessage(sizeBytes: number): string {
  const packed = gzipSync(Buffer.alloc(sizeBytes)).toString('latin1')
  return `\x01${int32(packed.length)}${packed}`
}

function byteByByte(bytes: Buffer): void {
  const budget = new ReadBudget(2 ** 26)
  const options = { keptBytes: 4_096, budget, frameLength: peerFrameLength, onFrame: () => true }
  const reader = new FrameReader(options)
  for (let at = 0; at < bytes.length && reader.readable; at++) {
    reader.place()[0] = bytes[at]
    reader.received(1)
  }
}

const registration = (compressed: boolean) => (body: Buffer) => {
  const ext = { clusterName: 'C', brokerName: 'b', brokerAddr: '10.0.0.1:1', brokerId: '0' }
  return readRegistration({ ext: { ...ext, compressed: String(compressed) }, body })
}

const sends = new SendWorld({ nowMs: 0 })
const preparer = new RemotingPreparer()
const scanner = new HeaderScanner(15, ['topic'])
const JAVA_ENDING =
  '},"flag":0,"language":"JAVA","opaque":1,"serializeTypeCurrentRPC":"JSON","version":475}'
const javaHeader = (code, fields) => [`{"code":${code},"extFields":{`, ...fields, JAVA_ENDING]
const OTHER_FIELD = ['"', 'x¤', '":"', 'v', '",']
const BATCH_ELEMENT = `${int32(26)}${int32(0).repeat(3)}${int32(1)}b\x00\x03a\x01b`

export const PARSERS: Readonly<Record<string, Parser>> = {
  'SQL92 expressions': {
    samples: [
      ...['-(a) BETWEEN 1 AND 2', '1 NOT BETWEEN -(a) AND 2', 'NOT (a¤=1.5e1) OR b'],
      ...["a IN ('¤','b''c')", "(a) CONTAINS 'b' IS NULL", 'a/*b*/<--c\n1'],
    ],
    prepare: ofText((text) => {
      const filter = parseFilter(text)
      return [filterProgram(filter), passesFilter(filter, SHORT_MESSAGE, 0)]
    }),
    limits: [
      [`a = '${'b'.repeat(131_072)}'`, /longer than 131072 characters/],
      [`a${' OR a'.repeat(2_001)}`, /more than 2000 operators/],
      [`${'('.repeat(100)}a`, /nested too deeply/],
    ],
  },
  'SQL92 numbers in properties': {
    samples: [' -1.5e+1', ['0x', 'a', '.', '8', 'p', '1']],
    prepare: filtering(
      () => ['a > 1.5', 'a > 1', 'a > 3000000000', 'a > a', 'a = TRUE'],
      (text) => `a\u0001${text}`,
    ),
  },
  'SQL92 digits of other scripts': {
    samples: ['-９'],
    sizeCharacters: 10_000,
    prepare: filtering(
      () => ['a > 1'],
      (text) => `a\u0001${text}`,
    ),
  },
  'SQL92 with a long filter and a long message': {
    samples: [['a\u0001', '0', '\u0002'], 'b¤\u00011\u0002'],
    prepare: filtering(
      (text) => [`${'a > 1 OR a > 1.5 OR '.repeat(Math.min(450, text.length >> 6))}b`],
      (text) => text,
    ),
  },
  'SQL92 CONTAINS': {
    samples: ['a-'],
    prepare: filtering(
      (text) => {
        const quarter = text.slice(0, text.length >> 2)
        return Array(5).fill(`a CONTAINS '${quarter}b${quarter}'`)
      },
      (text) => `a\u0001${text}`,
    ),
  },
  'tag expressions': {
    samples: [['a¤', ' ', '|', '|', 'b']],
    prepare: ofText((text) => filterKey(subscriptionOf('T', text, 0, 'TAG'))),
    limits: [['a||'.repeat(1_001), /too many tags/]],
  },
  'comparison of subscriptions': {
    samples: ["a.b = 'c'"],
    prepare: ofText((text) => filterKey(subscriptionOf('T', text, 0, 'SQL92'))),
  },
  JSON: {
    samples: ['{"a":1}', '{k¤:[1.5e1],}', "['\\n', 12345678901234567]", '{{"a":["b"]}:1}'],
    prepare: ofText((text) => protocol.stringifyJson(protocol.parseLenientJson(text))),
    limits: [
      [`${'{a:'.repeat(201)}1${'}'.repeat(201)}`, /nested too deeply/],
      ['1'.repeat(401), /number is too long/],
      ['{{{a:1}:1}:1}', /has an object as a key/],
    ],
  },
  'JSON members': {
    samples: [['[', '"', '1', ',', '"', ']'], '{"a_¤":1}'],
    prepare: ofText((text) => {
      const object = protocol.parseLenientJson(`{"a":${text}}`)
      protocol.optionalTextMember(object, 'b')
      for (const read of [protocol.choiceMember, protocol.numberMember, protocol.booleanMember]) {
        try {
          read(object, 'a', ['A'])
        } catch (error) {
          if (error.code !== 'BAD_REQUEST') throw error
        }
      }
    }),
  },
  'JSON lists in steps': {
    samples: [['{"a":[', ' ', '{', '"b":"', '\\"', '"', '}', ',', '{}', ']}']],
    prepare: ofBytes((body) => [...listInBody({ body }, 'a', 10_000)]),
  },
  'JSON files with checksums': {
    samples: [['{"a":1', ',', '"ringledgerChecksum":"0000000', 'x"}', ' ']],
    prepare: ofText(verifyChecksummed),
  },
  'JSON headers, and their signatures': {
    samples: [['{"code":1,"extFields":{', '"x¤":', '[', '1', ']', ',', '"a":"b"', '}}']],
    prepare: ofBytes(
      (frame) => protocol.isSignedWith('secret', protocol.decodeCommand(frame)),
      remotingFrame,
    ),
    limits: [[' '.repeat(2 ** 24 - 3), /the frame has 16777221 bytes/]],
  },
  'binary headers': {
    samples: [['\x00\x01', 'a', int32(1), 'b']],
    prepare: ofBytes(protocol.decodeCommand, (ext) =>
      remotingFrame('\x00'.repeat(17) + int32(ext.length) + ext, 1),
    ),
  },
  'scanners of headers': {
    samples: [11, 15, 200_050, 200_051].map((code) =>
      javaHeader(code, [...OTHER_FIELD, '"queueId":"', '1', '"']),
    ),
    prepare: ofBytes((frame, start, end) => {
      scanPull(frame, start, end)
      scanner.scan(frame, start, end)
      preparer.scan(1, frame, start, end)
    }, remotingFrame),
  },
  'sends in WebAssembly': {
    samples: [
      javaHeader(310, [
        '"a":"P","b":"orders","c":"T","d":"4","e":"0","f":"0","g":"1","h":"0",',
        ...['"x¤":"v",', '"i":"', 'KEYS', '\\u0001', 'k ', '\\u0002', '"'],
      ]),
    ],
    sizeCharacters: 15_000,
    prepare: ofBytes(
      (frame) => {
        sends.receive(1, frame)
        sends.commit()
        sends.outboxes.get(1).used = 0
        sends.left.length = 0
      },
      (header) => remotingFrame(header, 0, 'body'),
    ),
  },
  properties: {
    samples: ['a¤\u0001b\u0002', 'KEYS\u0001k\u0002'],
    prepare: ofBytes((bytes, start, end) => {
      protocol.formatProperties(protocol.parseProperties(bytes.toString()))
      protocol.findProperty(bytes, start, end, Buffer.from('TAGS'))
      const properties = PropertyBytes.read(bytes, start, end).set('KEYS', 'other')
      properties.writeTo(Buffer.alloc(properties.sizeBytes), 0)
    }),
  },
  batches: {
    samples: [[BATCH_ELEMENT]],
    prepare: ofBytes((...range) => protocol.forEachBatchElement(...range, () => {})),
  },
  'batch acknowledgements': {
    samples: [
      [
        '{"acks":[',
        '{"c":"G","r":"0","t":"T","so":0,"pt":1,"it":1,"rq":0,"q":0,"b":"',
        'AQAA',
        '"}',
        ',',
        ']}',
      ],
    ],
    prepare: ofBytes((body) => readBatch({ body })),
    limits: [[`{"acks":[${'{},'.repeat(10_001)}]}`, /more than 10000 elements/]],
  },
  receipts: { samples: [['0', ' ', '1 1 0 0 b 0 0']], prepare: ofText(readReceipt) },
  'receipt handles': {
    samples: [['1', ' ', '1 1 0 0 ', 'b', ' 0 0 ', '1']],
    prepare: ofText((text) => readHandle(text, 'T', 'G')),
  },
  'offsets of a pop response': { samples: [['0 1 ', '2,', '3', ';']], prepare: ofText(tableOf) },
  'recall handles': { samples: [['djEg', 'ICAg', '=']], prepare: ofText(readRecallHandle) },
  'transaction op messages': { samples: ['1,'], prepare: ofBytes((body) => readOp(body, '')) },
  LZ4: {
    samples: [hex('04224d18604000 050000001061010000 0100008061 00000000')],
    prepare: ofBytes((frames) => decompressLz4(frames, 20_000)),
    limits: [
      [
        hex('04224d18604000 ffff0080')[0] + hex('214e0080')[0] + 'a'.repeat(20_001),
        /more than 20000/,
      ],
    ],
  },
  'gRPC messages, also with gzip': {
    samples: [[`\x00${int32(1)}a`, gzipMessage(10)]],
    sizeCharacters: 3_000,
    prepare: ofBytes(grpcMessages),
    limits: [[gzipMessage(1_001), /longer than 1000 bytes/]],
  },
  protobuf: {
    samples: [hex('0a00 0a041a021200 1a00 f8 01 80 00')],
    prepare: ofBytes((bytes) => [proto.decode('SendMessageRequest', bytes), readAck(bytes)]),
    limits: [
      ['\x0a\x00'.repeat(100_001), /more than 100000 fields/],
      ['\x1a\x00'.repeat(1_025), /at most 1024 messages/],
    ],
  },
  HPACK: {
    samples: [hex('3fe11f 83 40 0161 0162 be 00 811f 811f 0f2f 00')],
    prepare: ofBytes((...range) => new HeaderReader().read(...range)),
    limits: [['\x83'.repeat(2_000), /headers are too long/]],
  },
  'Huffman codes': { samples: [hex('18c6318c63 fffffff3')], prepare: ofBytes(readHuffman) },
  'HTTP/2': {
    samples: [
      [
        http2Frame(FrameType.DATA, 0, 1, `\x00${int32(0)}`),
        http2Frame(FrameType.WINDOW_UPDATE, 0, 0, int32(1)),
      ],
      [http2Frame(FrameType.SETTINGS, 0, 0, `\x00\x04${int32(1)}\x00\x04${int32(2)}`.repeat(20))],
      [http2Frame(FrameType.HEADERS, 0, 9_001), http2Frame(FrameType.CONTINUATION, 0, 9_001, 'a')],
      [http2Frame(FrameType.RST_STREAM, 0, 1, int32(0))],
    ],
    prepare: http2,
    limits: [
      [http2Frame(FrameType.DATA, 0, 1, 'a'.repeat(16_385)), /too large/],
      [http2Frame(FrameType.PING, 0, 0, 'a'.repeat(8)).repeat(257), /too many frames/],
      [
        http2Frame(FrameType.HEADERS, 0, 9_001) +
          http2Frame(FrameType.CONTINUATION, 0, 9_001, 'a'.repeat(11_000)).repeat(3),
        /header block is too large/,
      ],
    ],
  },
  'gRPC authorization': {
    samples: [['MQv2-HMAC-SHA1', ' ', 'Credential=', 'key', '/', ',', ' ', 'Signature=', 'ab']],
    prepare: ofText(readAuthorization),
  },
  registrations: {
    samples: [
      [
        '{"topicConfigSerializeWrapper":{"dataVersion":{},"topicConfigTable":{',
        '"T¤":',
        '{"perm":6}',
        ',',
        '}}}',
      ],
    ],
    prepare: ofBytes(registration(false)),
  },
  'compressed registrations': {
    samples: [[`${int32(7)}T 1 1 6`]],
    prepare: ofBytes(registration(true), (lines) =>
      deflateSync(bytesOf(`${int32(2)}{}${int32(Math.floor(lines.length / 11))}${lines}`)),
    ),
  },
  'peer frames': {
    samples: [['RLP1\x05\x00\x00\x00', '\x00'.repeat(4), '\x00\x70\x00\x00', '\x00'.repeat(48)]],
    prepare: ofBytes(byteByByte),
  },
  'MessagePack in peer frames': {
    samples: [hex('81 a161 91 01'), hex('dd00000001 01')],
    prepare: ofBytes(
      (frame) => decodePacked(frame, 0, frame.length - PEER_HEADER_BYTES),
      (body) => bytesOf('\x00'.repeat(PEER_HEADER_BYTES) + body),
    ),
    limits: [['\xdd\x00\x10\x00\x00'.repeat(10), /cannot be read/]],
  },
  'PROXY headers': {
    samples: [['PROXY', ' ', 'TCP4 10.0.0.1 10.0.0.2 1 2', '\r', '\n']],
    prepare: ofBytes(readProxyHeader),
  },
  'configuration files': {
    samples: ['a¤ = "b" #c\n', 'a=\\\\b\\\n', ['<!--', '\n', '-->']],
    sizeCharacters: 20_000,
    prepare: ofBytes(base.parseProperties),
  },
  'ACL files': {
    samples: [
      ['accounts:\n', '- {accessKey: a¤, secretKey: b, topicPerms: [', 'T¤=PUB,', ']}\n'],
      ['a: ', '[', 'b', ']', '\n'],
    ],
    sizeCharacters: 2_000,
    prepare: ofBytes((bytes) => parseAclFile('acl.yml', bytes)),
  },
  'ACL resources': {
    samples: ['Topic:a *,'],
    prepare: ofText((text) => [
      acl.splitWords(text),
      acl.splitResources(text),
      acl.resourceProblem({ resource: text, decision: 'Deny' }),
    ]),
  },
  'address patterns': {
    samples: [['10.1.*', '.', '{', '1-2', ',', '3', '}', ','], '::1%a'],
    prepare: ofText((text) => new AddressAllowlist([text, '10.0.0.1']).has(text)),
  },
  'addresses and peers': {
    samples: [['n¤-', 'a', '.', 'b¤', ':', '1', ' ', ';'], '[::1]:1'],
    prepare: ofText((text) => [
      base.checkAddressList(text),
      base.parseReportedAddress(text),
      parsePeers(text),
    ]),
  },
  'topic attributes': {
    samples: [['+message.type', '=', 'FIFO', ' ']],
    sizeCharacters: 4_000,
    prepare: ofText((text) => changedAttributes({}, text)),
    limits: [['+'.repeat(4_097), /too long/]],
  },
  'SQS forms': {
    samples: [
      ['QueueName=', 'a', '+', '%41', '&', 'Attribute', '.¤', '.Name=a¤&Attribute.¤.Value='],
    ],
    prepare: ofBytes((bytes) => readRequest('CreateQueue', readForm('', bytes), '/')),
    limits: [['&'.repeat(1_024), /over 1024 parameters/]],
  },
  'SQS requests in JSON': {
    samples: [['{"AttributeNames":', '[', '"', 'a', '\\"', '"', ',"b"', ']', ',"QueueUrl":1', '}']],
    prepare: ofBytes((bytes) => readRequest('ReceiveMessage', readJson(bytes), '/')),
  },
  'SQS responses in XML': {
    samples: ['a<\u0001\ud800'],
    prepare: ofText((Body) => resultXml('ReceiveMessage', { Messages: [{ Body }] }, 'id')),
  },
  'SQS signatures': {
    samples: [['a¤', '/', '=', ' ', '&', ';']],
    prepare: ofText((text) => {
      const signed = `Credential=a/19700101/r/sqs/aws4_request, SignedHeaders=host, Signature=${'0'.repeat(64)}`
      const headers = {
        host: text,
        'x-amz-date': '19700101T000000Z',
        authorization: `AWS4-HMAC-SHA256 ${signed}`,
      }
      const request = {
        method: 'GET',
        path: text,
        queryString: text,
        headers,
        body: Buffer.alloc(0),
      }
      assertRejected(() =>
        readSignature({ authorization: `AWS4-HMAC-SHA256 Credential=${text}` }, 0),
      )
      assertRejected(() => verifySignature(readSignature(headers, 0), request, 'secret'))
    }),
  },
  'SQS signed headers': {
    samples: [['a', ';', 'b¤', ',', ' ', '/']],
    prepare: ofText((text) => {
      const names = `SignedHeaders=${text.slice(0, 1_000)};host, Signature=${'0'.repeat(64)}`
      for (const user of ['a', text]) {
        const authorization = `AWS4-HMAC-SHA256 Credential=${user}/19700101/r/sqs/aws4_request, ${names}`
        const headers = { host: 'h', a: text, 'x-amz-date': '19700101T000000Z', authorization }
        const request = {
          method: 'GET',
          path: '/',
          queryString: '',
          headers,
          body: Buffer.alloc(0),
        }
        assertRejected(() => verifySignature(readSignature(headers, 0), request, 'secret'))
      }
    }),
  },
  'SQS receipt handles and queue addresses': {
    samples: [['jobs', ' ', '1', '/', ':', '.fifo']],
    prepare: ofText((text) => {
      nameIn(text)
      const handle = Buffer.from(`jobs x${text}`).toString('base64url')
      assertRejected(() => readSqsHandle(handle, { name: 'jobs' }))
    }),
  },
  'SQS tags': {
    samples: ['a= ü'],
    prepare: ofText((text) => {
      tagAttributeOf(text)
      assertRejected(() => readTags(new Map([[`a${text}`, `${text},`]])))
    }),
  },
  'SQS attributes': {
    samples: [
      ['1', '.', 'e', ' '],
      ['{"attributes":[', '["a¤",{"DataType":"String","StringValue":"b"}]', ',', '[]]}'],
    ],
    prepare: ofText((text) => {
      const attributesOf = (name, DataType) => new Map([[name, { DataType, StringValue: text }]])
      const systemProperties = { tag: '', keys: [], deduplicationId: '' }
      contentOf({ userProperties: [{ name: '__SQS', value: text }], systemProperties })
      assertRejected(() => readChange(new Map([['RedrivePolicy', text]]), false))
      assertRejected(() => checkAttributes(attributesOf('a', 'Number').set(`${text}.`, {})))
      propertiesOf(attributesOf('KEYS', 'String'), {})
    }),
  },
  'delay levels': { samples: [['1', 's', ' ']], prepare: ofText(parseDelayLevels) },
}
