import assert from 'node:assert/strict'
import { test } from 'node:test'
import { accessDifferences } from './access-differences.ts'

const TENANTS = Array.from({ length: 500 }, (_, at) => `t${at}`)

function brokerGroup(name, actions) {
  const entry = { policyType: 'Custom', actions, decision: 'Allow' }
  const users = new Map(TENANTS.map((user) => [user, { userType: 'Normal' }]))
  const acls = new Map(TENANTS.map((user) => [user, [{ ...entry, resource: `Topic:${user}-*` }]]))
  return { name, address: name, users, acls }
}

test('prefixes are matched with the shared topics without a pass over them for each user', (t) => {
  const cluster = [brokerGroup('a', ['Pub']), brokerGroup('b', ['Sub'])]
  const sharing = TENANTS.filter((_, at) => at % 3 === 0)
  const topics = new Map(sharing.map((user) => [`${user}-orders`, cluster]))
  const passes = ['keys', 'entries', Symbol.iterator].map((method) => t.mock.method(topics, method))
  const findings = accessDifferences(cluster, { Topic: topics })
  assert.deepEqual(
    findings.map(({ problem }) => problem.split(' ')[2]),
    sharing,
  )
  assert.ok(passes.every(({ mock }) => mock.callCount() <= cluster.length))
})
