import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RemotingListener } from '@ringledger/network'
import { decodeCommand, encodeCommand, RequestCode, ResponseCode } from '@ringledger/protocol'
import { vouchedAddress } from '../../shared/addresses/forwarded-address.ts'
import { FORWARDED_FLAG } from '../../shared/leader-requests.ts'
import { BrokerGroupForwarder } from './broker-group-forwarder.ts'

const credentials = { accessKey: 'inner', secretKey: 'secret' }
const CLIENT = '10.1.1.1:40000'

/** A replica that echoes each call, but closes the connection at one with the body `close`. */
async function replica(t) {
  const requests = []
  const onFrame = (connection, bytes, start, end) => {
    const request = decodeCommand(Buffer.from(bytes.subarray(start, end)))
    requests.push(request)
    const { opaque, body } = request
    if (String(body) === 'close') connection.close('as the test wants')
    else connection.outbox.write(encodeCommand({ code: 0, opaque, flag: 1, body }))
  }
  const listener = new RemotingListener({ onFrame }, { host: '127.0.0.1', port: 0 })
  await listener.listen()
  t.after(() => listener.close())
  return { requests, listener, address: `127.0.0.1:${listener.port}` }
}

function sender(t, replicas) {
  const forwarder = new BrokerGroupForwarder({ credentials, tls: undefined, onCommand: () => {} })
  t.after(() => forwarder.close())
  return (text) => {
    const ext = { method: 'SendMessage', authorization: 'of the client' }
    const call = { code: RequestCode.GRPC_CALL_FOR_LEADER, ext, body: Buffer.from(text) }
    return forwarder.forward(replicas, { ...call, language: 'JAVA', version: 0 }, CLIENT)
  }
}

test('calls go in order to the first replica that is up, with the address of their client', async (t) => {
  const [down, up] = [await replica(t), await replica(t)]
  await down.listener.close()
  const responses = await Promise.all(['a', 'b', 'c'].map(sender(t, [down.address, up.address])))
  for (const commands of [responses, up.requests]) {
    assert.equal(commands.map(({ body }) => body).join(), 'a,b,c')
  }
  const [{ flag, remark, ext }] = up.requests
  assert.deepEqual([flag, vouchedAddress(remark, ext, credentials)], [FORWARDED_FLAG, '10.1.1.1'])
  const ofAnother = { ...ext, authorization: 'of another client' }
  assert.equal(vouchedAddress(remark, ofAnother, credentials), undefined)
})

test('a failure says whether the call may have taken effect, and the next call reconnects', async (t) => {
  const { address, listener } = await replica(t)
  const send = sender(t, [address])
  const lost = await send('close')
  assert.equal(lost.code, ResponseCode.SYSTEM_ERROR)
  assert.match(lost.remark, /may or may not take effect/)
  assert.equal((await send('again')).code, ResponseCode.SUCCESS)
  await listener.close()
  const unsent = await sender(t, [address])('never')
  assert.equal(unsent.code, ResponseCode.SYSTEM_ERROR)
  assert.doesNotMatch(unsent.remark, /may or may not/)
})
