import assert from 'node:assert/strict'
import { test } from 'node:test'
import { reporting } from '../facts/facts-fake.ts'
import { findDeadStandbyAddresses } from './standby-findings.ts'

function findingsWhile(connected: boolean) {
  const membership = { dLegerPeers: 'n0-east:40911;n1-west:40911', dLegerLearners: 'n1' }
  const [leader, standby] = ['east', 'west'].map((siteName, id) => ({
    ...{ broker: 'a', id, selfId: `n${id}`, address: `${siteName}:10911`, siteName },
    ...reporting(membership, { groupAddress: `${siteName}:10901` }),
  }))
  return findDeadStandbyAddresses({
    nodes: [{ ...leader, progress: [{ id: 'n1', connected }] }, standby],
    groupAddresses: [{ broker: 'a', address: 'west:10901', cause: 'timeout', isRouted: false }],
  })
}

test("a standby site's dead group address is reported, unless its replicas explain it", () => {
  const [finding] = findingsWhile(true)
  assert.equal(finding.kind, 'groupAddressDown')
  assert.match(finding.problem, /west:10901 does not reach a .* once its site is the primary/)
  assert.deepEqual(findingsWhile(false), [])
})
