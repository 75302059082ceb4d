import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RequestCode } from '@ringledger/protocol'
import { ask } from '../harness/name-server.ts'
import { NOTHING_WRONG } from '../load/checker.ts'
import { protectGroup } from './protect-group.ts'

test('users send while a group begins to demand signatures, permissions and TLS: nothing is lost', async () => {
  const { sent, audit } = await protectGroup(false, async (address) => {
    const question = { code: RequestCode.GET_BROKER_RUNTIME_INFO }
    await assert.rejects(ask(address, question), /the connection with .* ended/)
  })
  assert.deepEqual(audit, NOTHING_WRONG)
  assert.ok(sent > 0)
})
