import assert from 'node:assert/strict'
import { test } from 'node:test'
import { NO_IDENTITY } from '@ringledger/base'
import { FakeDisk, storeLayout } from '@ringledger/io'
import { SecretRecord } from './secret-record.ts'

const store = { rootDirectory: '/store', selfId: 'n0' }
const REQUIRED = { accepted: ['secret'], isOptional: false }
const MEMBER = { ...NO_IDENTITY, standing: 'member', groupId: 'a1', groupCommitted: true }

function starter() {
  const disk = new FakeDisk()
  disk.makeDirectory(storeLayout(store).directory)
  return (secrets, identity = MEMBER) =>
    new SecretRecord({ secrets, store }, disk, assert.fail, identity)
}

test('an empty, copied or migrated store requires the secret at once, and from then on', () => {
  for (const identity of [
    NO_IDENTITY,
    { ...MEMBER, standing: 'new' },
    { ...NO_IDENTITY, standing: 'member' },
  ]) {
    const start = starter()
    assert.deepEqual(
      [start(REQUIRED, identity).awaitsProofs, start(REQUIRED).awaitsProofs],
      [false, false],
    )
  }
})

test('a replica of a running Raft group waits for the proofs until it has saved that they came', () => {
  const start = starter()
  start(REQUIRED)
  const record = start(REQUIRED)
  assert.equal(record.awaitsProofs, true)
  record.save()
  assert.equal(start(REQUIRED).awaitsProofs, false)
})

test('after a run that did not require the secret, the proofs are awaited again', () => {
  for (const secrets of [undefined, { ...REQUIRED, isOptional: true }]) {
    const start = starter()
    start(REQUIRED).save()
    start(secrets)
    assert.equal(start(REQUIRED).awaitsProofs, true)
  }
})
