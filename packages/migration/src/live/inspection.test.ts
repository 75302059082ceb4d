import assert from 'node:assert/strict'
import { test } from 'node:test'
import { jsonBody } from '@ringledger/protocol'
import { checkNameServers } from './inspection.ts'
import { Routes } from './routes.ts'

const brokerAddrs = { 0: 'master:1' }
const BROKERS = {
  'five:1': { brokerAddrs, enableActingMaster: false },
  'four:1': { brokerAddrs },
  'empty:1': undefined,
}

async function findings(own, theirs, masterVersion = 'V5_5_0') {
  const request = async (address) => {
    return { code: 0, body: jsonBody({ brokerAddrTable: { a: BROKERS[address] } }) }
  }
  const routes = new Routes({ nameServers: own, brokerName: 'a', toNameServers: { request } })
  const found = { own, members: await routes.members(), old: await routes.oldNameServers() }
  const [problems, notes] = [[], []]
  checkNameServers(found, theirs, masterVersion, problems, notes)
  return [...problems.map((text) => `STOP ${text}`), ...notes.map((text) => `note ${text}`)].join()
}

test('a name server of 4.9 stops the migration of a master of 5.x', async () => {
  assert.equal(await findings(['five:1'], 'five:1'), '')
  assert.equal(await findings(['four:1'], 'four:1', 'V4_9_4'), '')
  assert.match(await findings(['four:1'], 'four:1'), /^STOP the name server four:1 runs 4\.9/)
})

test('name servers that only the master or only the replicas use are reported', async () => {
  assert.match(await findings(['five:1'], 'five:1;other:1'), /^STOP .* also registers with other:1/)
  assert.match(await findings(['five:1'], 'alias:1'), /^note .* also registers with alias:1/)
  assert.match(await findings(['five:1', 'empty:1'], 'five:1'), /^note .* empty:1 lists no master/)
})
