import assert from 'node:assert/strict'
import { test } from 'node:test'
import { HeaderReader } from '../../packages/grpc/src/hpack/header-reader.ts'
import { JavaHeaders } from './grpc-headers.ts'

test('a server reads every call, while new request ids evict the constant headers', () => {
  const clientId = 'c'.repeat(300)
  const headers = new JavaHeaders(clientId, { accessKey: 'user', secretKey: 'secret' })
  const [reader, requestIds] = [new HeaderReader(), new Set<string>()]
  let repetitions = 0
  for (let call = 0; call < 500; call++) {
    const method = call % 7 === 0 ? 'ReceiveMessage' : 'AckMessage'
    const block = Buffer.from(headers.next(method, 1000 + 10 * call), 'latin1')
    const read = new Map(reader.read(block, 0, block.length).map((one) => [one.name, one.value]))
    assert.equal(read.size, 17)
    assert.equal(read.get(':path'), `/apache.rocketmq.v2.MessagingService/${method}`)
    assert.equal(read.get('x-mq-client-id'), clientId)
    assert.equal(read.get('x-mq-date-time'), `19700101T00000${1 + Math.floor(call / 100)}Z`)
    assert.match(read.get('authorization') ?? '', /Credential=user, .*Signature=[\dA-F]{40}$/)
    requestIds.add(read.get('x-mq-request-id') ?? '')
    if (block.includes(clientId)) repetitions++
  }
  assert.equal(requestIds.size, 500)
  assert.ok(repetitions > 10 && repetitions < 50, `${repetitions}`)
})
