import assert from 'node:assert/strict'
import { test } from 'node:test'
import { jsonBody, RequestCode } from '@ringledger/protocol'
import { parsePeers } from '@ringledger/settings'
import { addSite } from './add.ts'

const EAST = { brokerName: 'a', dLegerGroup: 'a', siteName: 'east', peers: parsePeers('n0-east:1') }

/** Each replica is alone in its broker group, and its id is its address. None may be changed. */
function adminOf(context, replicas) {
  let nowMs = 0
  context.mock.method(performance, 'now', () => (nowMs += 60_000))
  const brokerAddrs = { ...Object.keys(replicas) }
  const response = {
    ext: {},
    body: jsonBody({ brokerAddrTable: { a: { brokerName: 'a', brokerAddrs } } }),
  }
  return {
    invokePromptNameServers: async () => [response],
    invokeEachNameServer: async () => [{ address: 'names', response }],
    certificateEndsAtMs: async () => undefined,
    async invokeBroker(id, { code }) {
      assert.notEqual(code, RequestCode.CHANGE_MEMBERS)
      const { leads = true, group = 'a', raftGroupId } = replicas[id]
      const view = { leads, leaderId: leads ? id : '', group, members: [{ id, votes: true }] }
      const isStatus = code === RequestCode.GET_BROKER_RUNTIME_INFO
      return { code: 0, ext: {}, body: jsonBody(isStatus ? { table: { raftGroupId } } : view) }
    },
  }
}

for (const [replicas, message] of [
  [{ n0: { raftGroupId: 'rebuilt' }, n3: { raftGroupId: 'real' } }, /a has a split brain/],
  [{ n0: {}, n3: {} }, /a has several leaders: n0, n3/],
  [{ n3: { leads: false } }, /no leader of a responds/],
  [{ n3: { group: 'staging' } }, /has dLegerGroup=staging/],
]) {
  test(`no replica is added: ${message.source}`, async (context) => {
    await assert.rejects(addSite(adminOf(context, replicas), [EAST]), message)
  })
}
