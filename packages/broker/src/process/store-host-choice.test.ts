import assert from 'node:assert/strict'
import { test } from 'node:test'
import { hostText } from '@ringledger/protocol'
import { testSettings } from '../settings/settings-fake.ts'
import { updateOwnHost, withSharedHost } from '../shared/addresses/own-host.ts'
import { storeHostOf, withSharedStoreHost } from '../shared/addresses/store-host.ts'
import { StoreHostChoice } from './store-host-choice.ts'

const UNKNOWN = Object.assign(new Error('no such name'), { code: 'ENOTFOUND' })

function replica(groupAddress: string, responses: (string[] | Error)[] = []) {
  const given = { ...testSettings({}), brokerIP1: '10.0.0.1', listenPort: 10911, groupAddress }
  const settings = withSharedStoreHost(withSharedHost(given))
  const shared = storeHostOf(settings)
  const lines: string[] = []
  const lookUp = async () => {
    const response = responses.shift()!
    if (response instanceof Error) throw response
    return response.map((address) => ({ address }))
  }
  const choice = new StoreHostChoice(settings, (_, line) => lines.push(line), lookUp)
  return { settings, choice, lines, host: () => hostText(shared) }
}

test('the store host is the group address while routes name it, and else the own one', async () => {
  const { settings, choice, host } = replica('10.0.0.9:10901')
  assert.equal(host(), '10.0.0.9:10901')
  updateOwnHost(settings, '10.0.0.2')
  choice.update()
  assert.equal(host(), '10.0.0.9:10901')
  await choice.onRegistered(false)
  assert.equal(host(), '10.0.0.2:10911')
  await choice.onRegistered(true)
  assert.equal(host(), '10.0.0.9:10901')
})

test('a host name is followed, keeps one of several addresses, and outlasts a DNS failure', async () => {
  const { choice, host, lines } = replica('mq:10901', [
    UNKNOWN,
    ['fd00::9', '10.0.0.8', '10.0.0.9'],
    ['10.0.0.9', '10.0.0.8'],
    UNKNOWN,
    ['10.0.0.7'],
  ])
  await choice.onRegistered(true)
  assert.equal(host(), '10.0.0.1:10911')
  for (const address of ['10.0.0.8', '10.0.0.8', '10.0.0.8', '10.0.0.7']) {
    await choice.onRegistered(true)
    assert.equal(host(), `${address}:10901`)
  }
  assert.match(lines[0], /mq:10901 cannot be resolved \(ENOTFOUND\).* use 10.0.0.1:10911/)
})

test('without a group address of its IP version, a replica uses its own address', async () => {
  for (const groupAddress of ['', '[fd00::9]:10901']) {
    const { choice, host, lines } = replica(groupAddress)
    await choice.onRegistered(true)
    assert.equal(host(), '10.0.0.1:10911')
    assert.equal(lines.length, groupAddress === '' ? 0 : 1)
  }
})
