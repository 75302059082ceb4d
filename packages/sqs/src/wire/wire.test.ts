import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { invalid, SqsError } from './errors.ts'
import { readJson } from './json.ts'
import { asXmlText, errorXml, readForm, resultXml } from './query.ts'
import { readRequest } from './requests.ts'
import { readSignature, verifySignature } from './signature.ts'

const formOf = (text) => readForm('', Buffer.from(text))
const fails = (call, type) => assert.throws(call, { type }, String(call))
const anyText = fc.string({
  unit: fc.oneof(
    fc.constantFrom(...'<>&\r\u0000\ufffe]', '\ud800', '&lt;', '</Body>'),
    fc.string({ unit: 'binary', maxLength: 1 }),
  ),
})

test('a form becomes the fields of the JSON protocol', () => {
  const entry = 'DeleteMessageBatchRequestEntry'
  assert.deepEqual(formOf(`${entry}.10.Id=b&${entry}.9.Id=a+%2B&AttributeName=All&Tag=`), {
    Entries: [{ Id: 'a +' }, { Id: 'b' }],
    AttributeNames: ['All'],
    tags: {},
  })
  assert.deepEqual(formOf('Attribute.Name=a&Attribute.Value='), { Attributes: { a: '' } })
  const twice = 'Attribute.1.Name=a&Attribute.1.Value=1&Attribute.2.Name=a&Attribute.2.Value=2'
  for (const text of [
    'a=%ff',
    'a=100%',
    'a=1&a=2',
    'a=1&a.b=2',
    'a.b=2&a=1',
    'Attribute.1.Name=a',
    twice,
  ]) {
    assert.throws(() => formOf(text), { type: 'MalformedQueryString' }, text)
  }
})

test('a request has its required parameters and no others', () => {
  const read = (fields) => readRequest('ReceiveMessage', fields, '/')
  assert.deepEqual(read({ QueueUrl: 'q', WaitTimeSeconds: '20', VisibilityTimeout: null }), {
    QueueUrl: 'q',
    WaitTimeSeconds: 20,
  })
  fails(() => read({}), 'MissingParameter')
  for (const more of [
    { Wait: 1 },
    { WaitTimeSeconds: 1.5 },
    { WaitTimeSeconds: '' },
    { AttributeNames: 'All' },
  ]) {
    fails(() => read({ QueueUrl: 'q', ...more }), 'InvalidParameterValue')
  }
  for (const body of ['[]', '{', '{"a":"\xff"}', `{"a":[${'[],'.repeat(5_000)}1]}`]) {
    fails(() => readJson(Buffer.from(body, 'latin1')), 'SerializationException')
  }
  const MessageBody = '{["\\,'.repeat(5_000)
  assert.deepEqual(readJson(Buffer.from(JSON.stringify({ MessageBody }))), { MessageBody })
})

test('any form is read or rejected, and changes no prototype', async () => {
  const steps = [
    'Attribute',
    'MessageAttribute',
    'SendMessageBatchRequestEntry',
    'AttributeName',
    '1',
    'Name',
    'Value',
    'Id',
    '__proto__',
    'constructor',
    '',
    '%',
  ]
  const pair = fc.tuple(
    fc.array(fc.constantFrom(...steps), { maxLength: 5 }),
    fc.constantFrom(...steps),
  )
  await fc.assert(
    fc.property(
      fc.array(pair, { maxLength: 4 }),
      fc.constantFrom('SendMessageBatch', 'CreateQueue'),
      (pairs, action) => {
        try {
          readRequest(
            action,
            formOf(pairs.map(([path, value]) => `${path.join('.')}=${value}`).join('&')),
            '/q',
          )
        } catch (error) {
          assert.ok(error instanceof SqsError, error)
        }
        assert.deepEqual(Object.keys(Object.prototype), [])
      },
    ),
    { numRuns: 1_000 },
  )
})

test('tags have their own forms in the Query protocol', () => {
  const read = (action, form) =>
    readRequest(action, readForm(`Action=${action}`, Buffer.from(form)), '/0/q')
  const [tag, tags] = ['Tag.1.Key=a&Tag.1.Value=b', new Map([['a', 'b']])]
  assert.deepEqual(read('TagQueue', tag).Tags, tags)
  assert.deepEqual(read('CreateQueue', `QueueName=q&${tag}`).tags, tags)
  assert.deepEqual(read('UntagQueue', 'TagKey.1=a').TagKeys, ['a'])
  assert.match(
    resultXml('ListQueueTags', { Tags: { a: 'b' } }, 'id'),
    /<Tag><Key>a<\/Key><Value>b</,
  )
})

test('any text stays text in XML', async () => {
  const ENTITIES = { '&lt;': '<', '&gt;': '>', '&amp;': '&', '&#xD;': '\r' }
  const documentsOf = (text) =>
    resultXml(
      'ReceiveMessage',
      { Messages: [{ Body: text, MessageAttributes: { [text]: { DataType: text } } }] },
      'id',
    ) + errorXml(invalid(text), 'id')
  const markupOf = (xml) => xml.match(/<[^<>]*>/g)
  await fc.assert(
    fc.property(anyText, (text) => {
      const xml = documentsOf(text)
      assert.deepEqual(markupOf(xml), markupOf(documentsOf('x')))
      assert.doesNotMatch(
        xml,
        /&(?!lt;|gt;|amp;|#xD;)|\]\]>|[^\t\n -\ud7ff\ue000-\ufffd\u{10000}-\u{10ffff}]/u,
      )
      const [, body] = /<Body>([^<]*)</.exec(xml)
      assert.equal(
        body.replace(/&[^;]*;/g, (one) => ENTITIES[one]),
        asXmlText(text),
      )
    }),
    { numRuns: 500 },
  )
})

test("botocore's signature passes, and covers every part of its request", () => {
  const headers = {
    host: '127.0.0.1:9324',
    'x-amz-date': '20270104T225748Z',
    'x-amz-target': 'AmazonSQS.ListQueues',
    authorization:
      'AWS4-HMAC-SHA256 Credential=shop/20270104/any/sqs/aws4_request, SignedHeaders=host;x-amz-date;x-amz-target, Signature=e1a5c873ad01f5a426aa9f258fe6d0cdc3f57ed0f4b62963a7e7836c5ff5fade',
  }
  const [path, queryString] = ['/000000000000/a%25b', 'a-b=1&a=%2A%20%C3%BC']
  const request = { method: 'POST', path, queryString, headers, body: Buffer.from('{}') }
  const signedMs = Date.parse('2027-01-04T22:57:48Z')
  const verify = (change, nowMs = signedMs, secretKey = 'dummy') => {
    const changed = { ...request, ...change, headers: { ...headers, ...change.headers } }
    verifySignature(readSignature(changed.headers, nowMs), changed, secretKey)
  }
  for (const offMs of [-900_000, 900_000]) verify({}, signedMs + offMs)
  for (const offMs of [-900_001, 900_001])
    fails(() => verify({}, signedMs + offMs), 'RequestExpired')
  fails(() => verify({}, signedMs, 'other'), 'SignatureDoesNotMatch')
  for (const change of [
    ...[{ method: 'GET' }, { path: '/' }, { queryString: '' }, { body: Buffer.from('{ }') }],
    ...[{ headers: { host: 'other' } }, { headers: { 'x-amz-target': 'AmazonSQS.PurgeQueue' } }],
    { headers: { authorization: headers.authorization.replace('/sqs/', '/s3/') } },
  ]) {
    fails(() => verify(change), 'SignatureDoesNotMatch')
  }
  const signing = (names) => headers.authorization.replace(';x-amz-target', names)
  for (const authorization of ['Basic eDp4', signing(''), signing(';x-amz-target;host')]) {
    fails(() => verify({ headers: { authorization } }), 'IncompleteSignature')
  }
})
