import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RequestCode } from '@ringledger/protocol'
import { TestNodes } from './node-fake.ts'

test('logLevel=debug at run time reaches the broker thread and the core thread', async (t) => {
  const group = new TestNodes()
  t.after(() => group.close())
  await group.start(1, {})
  const { remoting } = await group.client(await group.leader())
  const has = (pattern: RegExp) => group.lines.some((line) => pattern.test(line))
  assert.ok(!has(/^n0 debug/))
  const body = Buffer.from('logLevel=debug')
  await remoting.request({ code: RequestCode.UPDATE_BROKER_CONFIG, body }, 60_000)
  const request =
    /^n0 debug UPDATE_BROKER_CONFIG \(25\) from 127\.0\.0\.1:\d+: response code \d+ in/
  while (!has(request) || !has(/^n0 debug membership configuration: n0$/)) await group.nextLine()
})
