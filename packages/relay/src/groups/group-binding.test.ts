import assert from 'node:assert/strict'
import { test } from 'node:test'
import { seededRandom } from '@ringledger/base'
import { GroupBinding } from './group-binding.ts'

function statusOf(leads, groupId, brokerName = 'a') {
  return { leads, term: 1, isTrusted: false, identity: { brokerName, followerId: 1, groupId } }
}

/** `replicas`: by address, `ID` for a follower, `ID!` for a leader, `-` if down, `?` if not tried. */
function see(binding, listings, replicas) {
  binding.listings = new Map(Object.entries(listings))
  binding.review(
    Object.entries(replicas).map(([address, text]) => ({
      address,
      wasTried: text !== '?',
      status: /\w/.test(text) ? statusOf(text.endsWith('!'), text.replace('!', '')) : undefined,
    })),
  )
  return binding.groupId
}

function bindingOf(nameServers, saved?) {
  const changes = []
  const onChange = (binding) => changes.push(binding)
  return Object.assign(new GroupBinding({ brokerName: 'a', nameServers, saved, onChange }), {
    changes,
  })
}

function bound() {
  const binding = bindingOf(['ns', 'other'])
  assert.equal(see(binding, { ns: ['x', 'y'] }, { x: 'old!', y: 'old' }), 'old')
  return binding
}

test('another name or id is foreign, but a replica that reports none is not', () => {
  const statuses = [
    statusOf(true, 'new'),
    statusOf(true, 'old', 'b'),
    statusOf(true, 'old'),
    statusOf(true, ''),
    { leads: true, term: 1 },
  ]
  const binding = bound()
  assert.deepEqual(
    statuses.map((one) => binding.isForeign(one)),
    [true, true, false, false, false],
  )
})

test('followers are not foreign during the first election, or beside a leader without an id', () => {
  const binding = bindingOf(['ns'])
  assert.equal(see(binding, { ns: ['x', 'y'] }, { x: '-', y: 'old' }), '')
  assert.equal(binding.isForeign(statusOf(false, 'old')), false)
})

test("a leader of another cluster at a replica's former address is not followed", () => {
  assert.equal(see(bound(), { ns: ['x', 'y'] }, { x: 'old!', y: 'new!' }), 'old')
  assert.equal(see(bound(), { ns: { 1: 'x', 2: 'y' } }, { x: 'old', y: 'new!' }), 'old')
  assert.equal(see(bound(), { ns: ['x', 'y'] }, { x: '?', y: 'new!' }), 'old')
  assert.equal(see(bound(), { ns: [] }, { x: '-', y: 'new!' }), 'old')
  assert.equal(see(bound(), {}, { x: '-', y: 'new!' }), 'old')
})

test('a restore, a forced group and a promotion are followed', () => {
  assert.equal(see(bound(), { ns: ['x'] }, { x: 'new!' }), 'new')
  assert.equal(see(bound(), { ns: ['x', 'y'] }, { x: 'new!', y: 'old' }), 'new')
  assert.equal(see(bound(), { other: ['z'] }, { x: '-', z: 'new!' }), 'new')
  // The old site and its name server do not know of the promotion.
  const binding = bound()
  see(binding, { ns: ['x', 'z'], other: ['x', 'z'] }, { x: 'old!', z: 'old' })
  for (let count = 0; count < 3; count++) {
    assert.equal(see(binding, { ns: ['x'], other: ['z'] }, { x: 'old!', z: 'new!' }), 'new')
  }
})

test("another cluster's name server in the list never takes the port, also across restarts", () => {
  const random = seededRandom(1)
  const pick = (...choices) => choices[Math.floor(random() * choices.length)]
  let binding = bound()
  see(binding, { ns: ['x'], other: ['z'] }, { x: 'old!', z: 'new!' })
  let saved = binding.changes.at(-1)
  assert.deepEqual(saved, { groupId: 'old', nameServers: ['ns'] })
  for (let step = 0; step < 2_000; step++) {
    if (random() < 0.1) binding = bindingOf(pick(['ns', 'other'], ['other'], ['ns']), saved)
    const listings = { ...pick({}, { ns: [] }, { ns: ['x'] }), ...pick({}, { other: ['z'] }) }
    const replicas = { x: pick('old!', 'old', '-', '?'), z: pick('new!', 'new', '-') }
    assert.equal(see(binding, listings, replicas), 'old')
    saved = binding.changes.at(-1) ?? saved
  }
})

test('the same broker group at other name servers is followed, and they are remembered', () => {
  const binding = bindingOf(['moved'], { groupId: 'old', nameServers: ['ns'] })
  see(binding, { moved: ['x'] }, { x: 'old!' })
  see(binding, { moved: ['x'] }, { x: 'old!' })
  assert.deepEqual(binding.changes, [{ groupId: 'old', nameServers: ['moved'] }])
})
