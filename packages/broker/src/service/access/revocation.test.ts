import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RequestCode, ResponseCode } from '@ringledger/protocol'
import { Tenants } from './tenants-fake.ts'

test('deleting a user or an ACL that a replica does not know succeeds only after a commit', (t) => {
  const tenants = new Tenants()
  t.after(() => tenants.close())
  const deletions = [
    [RequestCode.AUTH_DELETE_ACL, { subject: 'User:shop' }],
    [RequestCode.AUTH_DELETE_USER, { username: 'nobody' }],
  ]
  for (const [code, ext] of [...deletions, ...deletions]) {
    assert.equal(tenants.ask('bank', code, ext)?.code, ResponseCode.SUCCESS)
  }
  tenants.broker.port.autoCommit = false
  for (const [code, ext] of deletions) {
    assert.notEqual(tenants.ask('bank', code, ext)?.code, ResponseCode.SUCCESS)
  }
})
