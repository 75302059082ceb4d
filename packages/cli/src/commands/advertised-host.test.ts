import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Logger } from '../log.ts'
import { AdvertisedHost, lookUpAll } from './advertised-host.ts'

function host(name: string, responses: (string[] | Error)[]) {
  const lines: string[] = []
  const say = (_fields: object, line: string) => lines.push(line)
  const log = { info: say, warn: say } as unknown as Logger
  const found = new AdvertisedHost(name, '10.9.9.9', log, async () => {
    const response = responses.shift()!
    if (response instanceof Error) throw response
    return response
  })
  return { found, lines }
}

test('an address is taken as it is, and localhost is known everywhere', async () => {
  assert.equal(await host('10.0.0.1', []).found.find(), '10.0.0.1')
  assert.equal((await lookUpAll('localhost'))[0], '127.0.0.1')
})

test('a name is followed to its new address, and keeps one of several', async () => {
  const { found, lines } = host('mq', [
    ['10.0.0.1', '10.0.0.2'],
    ['10.0.0.2', '10.0.0.1'],
    ['10.0.0.3'],
  ])
  assert.equal(await found.find(), '10.0.0.1')
  assert.equal(await found.find(), '10.0.0.1')
  assert.equal(await found.find(), '10.0.0.3')
  assert.deepEqual(lines, [])
})

test('until a name is known, and while it is not, clients get what is known', async () => {
  const unknown = Object.assign(new Error('no'), { code: 'ENOTFOUND' })
  const { found, lines } = host('mq', [unknown, unknown, ['10.0.0.1'], unknown])
  assert.equal(await found.find(), '10.9.9.9')
  assert.equal(await found.find(), '10.9.9.9')
  assert.equal(await found.find(), '10.0.0.1')
  assert.equal(await found.find(), '10.0.0.1')
  assert.deepEqual(lines, [
    'brokerIP1=mq cannot be resolved (ENOTFOUND); advertising 10.9.9.9',
    'brokerIP1=mq resolves again; advertising 10.0.0.1',
    'brokerIP1=mq cannot be resolved (ENOTFOUND); advertising 10.0.0.1',
  ])
})

test('a name that only this machine can use is reported', async () => {
  const { found, lines } = host('vm', [['127.0.1.1']])
  assert.equal(await found.find(), '127.0.1.1')
  assert.match(lines[0]!, /is a loopback address, unreachable from other hosts/)
})

test('a name keeps the IP version of its first address', async () => {
  const { found, lines } = host('mq', [['fd00::1'], ['10.0.0.1', 'fd00::2'], ['10.0.0.1']])
  assert.equal(await found.find(), 'fd00::1')
  assert.equal(await found.find(), 'fd00::2')
  assert.equal(await found.find(), 'fd00::2')
  assert.deepEqual(lines, [
    'brokerIP1=mq has no IPv6 address; a restart uses 10.0.0.1; advertising fd00::2',
  ])
})
