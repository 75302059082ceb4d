import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RemotingListener } from '@ringledger/network'
import { decodeCommand, encodeCommand, RESPONSE_FLAG } from '@ringledger/protocol'
import { GroupAddressCheck } from './group-address-check.ts'

test('an address is up only if something responds, and scrapes share an attempt', async (t) => {
  let hasBackend = true
  const onFrame = (connection, bytes, start, end) => {
    const { opaque } = decodeCommand(bytes.subarray(start, end))
    if (hasBackend)
      connection.outbox.write(encodeCommand({ code: 16, opaque, flag: RESPONSE_FLAG }))
    else connection.close('no backend')
  }
  const balancer = new RemotingListener({ onFrame }, { host: '127.0.0.1', port: 0 })
  await balancer.listen()
  t.after(() => balancer.close())
  const address = `127.0.0.1:${balancer.port}`
  const check = new GroupAddressCheck({ address, brokerName: 'a', timeoutMs: 600_000 })
  assert.equal(await check.isUp(0), true)
  hasBackend = false
  assert.equal(await check.isUp(4_999), true)
  assert.equal(await check.isUp(5_000), false)
})
