import assert from 'node:assert/strict'
import { test } from 'node:test'
import { seededRandom } from '@ringledger/base'
import { ACTIONS, type Policy, type PolicyEntry, readAcl } from '@ringledger/store/state'
import type { Need } from './permissions.ts'
import { Permissions, type Verdict } from './permissions.ts'

const random = seededRandom(20)
const pick = <Item>(items: readonly Item[]): Item =>
  items[Math.floor(random() * items.length)] as Item

const RESOURCES = ['*', 'Topic:*', 'Topic:a*', 'Topic:ab*', 'Topic:ab', 'Topic:abc', 'Group:*']
const NETWORKS = [undefined, ['10.0.0.1'], ['10.0.0.0/8', 'fd00::/8'], ['192.168.0.0/16']]
const ADDRESSES = ['10.0.0.1', '10.9.9.9', 'fd00::1', '192.168.1.1', '::ffff:10.0.0.1']

/** Which of the addresses above lie in which of the networks, looked up by hand. */
const INSIDE: Readonly<Record<string, readonly string[]>> = {
  '10.0.0.1': ['10.0.0.1', '::ffff:10.0.0.1'],
  '10.0.0.0/8': ['10.0.0.1', '10.9.9.9', '::ffff:10.0.0.1'],
  'fd00::/8': ['fd00::1'],
  '192.168.0.0/16': ['192.168.1.1'],
}

function someEntries(): PolicyEntry[] {
  const resources = new Set(Array.from({ length: Math.floor(random() * 5) }, () => pick(RESOURCES)))
  return [...resources].map((resource) => {
    const sourceIps = pick(NETWORKS)
    return {
      resource,
      actions: random() < 0.2 ? ['All'] : [pick(ACTIONS), pick(ACTIONS)],
      decision: pick(['Allow', 'Deny'] as const),
      ...(sourceIps === undefined ? {} : { sourceIps }),
    }
  })
}

/** The rules of RocketMQ's documentation, one after another, without any preparation. */
function obviousVerdict(policies: readonly Policy[], need: Need, address: string): Verdict {
  for (const policyType of ['Custom', 'Default']) {
    const entries = policies
      .filter((policy) => policy.policyType === policyType)
      .flatMap((policy) => policy.entries)
      .filter(({ actions }) =>
        actions.some((one) => one === 'All' || need.actions.includes(one as never)),
      )
      .filter(({ sourceIps }) => sourceIps?.some((ip) => INSIDE[ip]?.includes(address)) ?? true)
    const name = `${need.type}:${need.name}`
    const candidates = [name]
    for (let length = name.length; length > need.type.length; length--) {
      candidates.push(`${name.slice(0, length)}*`)
    }
    for (const resource of [...candidates, '*']) {
      const found = entries.find((entry) => entry.resource === resource)
      if (found !== undefined) return found.decision === 'Deny' ? 'denied' : 'allowed'
    }
  }
  return 'no policy'
}

test('the decision is that of a slow and obvious evaluator', () => {
  const seen = new Set<Verdict>()
  for (let round = 0; round < 5_000; round++) {
    const policies: Policy[] = [
      { policyType: 'Custom', entries: someEntries() },
      { policyType: 'Default', entries: someEntries() },
    ]
    const need: Need = {
      type: pick(['Topic', 'Group', 'Cluster'] as const),
      name: pick(['', 'a', 'ab', 'abc', 'abcd', 'b']),
      actions: random() < 0.5 ? [pick(ACTIONS)] : [pick(ACTIONS), pick(ACTIONS)],
    }
    const address = pick(ADDRESSES)
    const verdict = new Permissions({ policies }).verdict(need, address)
    const expected = obviousVerdict(policies, need, address)
    assert.equal(verdict, expected, JSON.stringify({ policies, need, address }))
    seen.add(verdict)
  }
  assert.equal(seen.size, 3)
})

test('permissions are read as RocketMQ writes them, and malformed ones are rejected', () => {
  const entry = { resource: 'topic:a*b*', actions: ['pub', 'SUB', 'pub'], decision: 'allow' }
  const read = readAcl({ subject: 'User:u', policies: [{ entries: [entry, entry] }] })
  const known = { resource: 'Topic:a*', actions: ['Pub', 'Sub'], decision: 'Allow' }
  const policies = [{ policyType: 'Custom', entries: [known] }]
  assert.deepEqual(read, { subject: 'User:u', policies })
  for (const [part, reason] of [
    [{ resource: 'Queue:a' }, 'The resource is null.'],
    [{ actions: ['Any'] }, 'The actions can not be Any.'],
    [{ actions: ['Fly'] }, 'The actions is empty.'],
    [{ decision: 'Perhaps' }, 'The decision is null or illegal.'],
    [{ sourceIps: ['10.0.0.0/33'] }, 'The source ip is invalid.'],
    [{ sourceIps: ['host'] }, 'The source ip is invalid.'],
  ] as const) {
    const entries = [{ ...entry, ...part }]
    assert.equal(readAcl({ subject: 'User:u', policies: [{ entries }] }), reason)
  }
})

test('an unknown origin is denied exactly if some topic is', () => {
  const topics = ['x', 'ax', 'ab', 'abx', 'abc']
  for (let round = 0; round < 2_000; round++) {
    const policies = (['Custom', 'Default'] as const).map((policyType) => ({
      policyType,
      entries: someEntries(),
    }))
    const permissions = new Permissions({ policies })
    const [need, address] = [{ type: 'Topic', actions: [pick(ACTIONS)] } as const, pick(ADDRESSES)]
    const isDenied = (name: string, isOrigin?: true): boolean =>
      permissions.verdict({ ...need, name, isOrigin }, address) === 'denied'
    const denied = topics.filter((name) => isDenied(name))
    assert.deepEqual(
      [topics.filter((name) => isDenied(name, true)), isDenied('', true)],
      [denied, denied.length > 0],
      JSON.stringify(policies),
    )
  }
})
