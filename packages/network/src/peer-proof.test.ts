import assert from 'node:assert/strict'
import { test } from 'node:test'
import { NO_IDENTITY } from '@ringledger/base'
import * as fc from 'fast-check'
import { asHello, helloMismatch, PEER_PROTOCOL_VERSION } from './peer-hello.ts'
import { ProofExchange } from './peer-proof.ts'

function helloOf(selfId, targetId, group = 'g') {
  const identity = { ...NO_IDENTITY, diskId: 'private' }
  const sizes = { segmentBytes: 1024, maxEntryBytes: 512 }
  const rest = { sqsQueues: true, witnesses: [], identity, greeting: 'private', run: 'private' }
  return { version: PEER_PROTOCOL_VERSION, group, selfId, targetId, ...sizes, ...rest }
}

const dialerOf = (secrets = ['s'], from = 'n1', to = 'n0') =>
  new ProofExchange(secrets, helloOf(from, to))
const acceptorOf = (secrets = ['s'], id = 'n0', group = 'g') =>
  new ProofExchange(secrets, helloOf(id, '', group))

/** Runs an exchange up to the acceptor's verdict. `forge` may change the first frame. */
function exchange(dialer, acceptor, forge = {}) {
  const opening = { ...dialer.open(true), ...forge }
  const challenge = acceptor.receive(opening, true).response
  const proof = dialer.receive(challenge, true).response
  return { opening, challenge, proof, verdict: acceptor.receive(proof, true) }
}

function assertRejected(step, reason) {
  assert.equal(step.kind, 'rejected')
  assert.match(step.reason, reason)
}

test('both sides prove the secret, and send nothing private before', () => {
  const dialer = dialerOf()
  const { opening, challenge, proof, verdict } = exchange(dialer, acceptorOf())
  assert.deepEqual([verdict.kind, verdict.peerId], ['proven', 'n1'])
  assert.deepEqual(dialer.receive(verdict.response, true), { kind: 'proven', peerId: 'n0' })
  assert.deepEqual(Object.keys(challenge), ['nonce'])
  assert.doesNotMatch(JSON.stringify([opening, proof, verdict.response]), /private/)
})

test('neighbouring steps of a change of the secret connect in both directions', () => {
  const steps = [['old'], ['old', 'new'], ['new', 'old'], ['new']]
  for (const [at, before] of steps.slice(0, -1).entries()) {
    for (const [dials, accepts] of [
      [before, steps[at + 1]],
      [steps[at + 1], before],
    ]) {
      const dialer = dialerOf(dials)
      const { verdict } = exchange(dialer, acceptorOf(accepts))
      assert.equal(dialer.receive(verdict.response, true).kind, 'proven')
    }
  }
  assertRejected(
    exchange(dialerOf(['old']), acceptorOf(['new'])).verdict,
    /n1 has another secret: set the same/,
  )
})

test('a recorded exchange cannot be replayed to either side', () => {
  const { opening, challenge, proof, verdict } = exchange(dialerOf(), acceptorOf())
  const acceptor = acceptorOf()
  acceptor.receive(opening, true)
  assertRejected(acceptor.receive(proof, true), /another secret/)
  const dialer = dialerOf()
  dialer.open(true)
  dialer.receive(challenge, true)
  assertRejected(dialer.receive(verdict.response, true), /another secret/)
})

test('a proof cannot be reflected, on its connection or on another', () => {
  const dialer = dialerOf()
  const { nonce } = dialer.open(true)
  assertRejected(dialer.receive(dialer.receive({ nonce }, true).response, true), /another secret/)
  const swapped = { selfId: 'n0', targetId: 'n1' }
  assertRejected(exchange(dialerOf(), acceptorOf(['s'], 'n1'), swapped).verdict, /another secret/)
  assertRejected(exchange(dialerOf(), acceptorOf(['s'], 'n1')).verdict, /it expects n0 here/)
})

test('a proof cannot be relayed to another replica or Raft group, or under another id', () => {
  const cases = [
    [acceptorOf(['s'], 'n2'), { targetId: 'n2' }, /another secret/],
    [acceptorOf(['s'], 'n2'), {}, /it expects n0 here/],
    [acceptorOf(['s'], 'n0', 'h'), { group: 'h' }, /another secret/],
    [acceptorOf(['s'], 'n0', 'h'), {}, /it belongs to Raft group g/],
    [acceptorOf(), { selfId: 'n2' }, /another secret/],
  ]
  for (const [acceptor, forge, reason] of cases)
    assertRejected(exchange(dialerOf(), acceptor, forge).verdict, reason)
})

test('a peer may skip the proof only while it is not required, and not after its nonce', () => {
  for (const [make, hello] of [
    [dialerOf, helloOf('n0', 'n1')],
    [acceptorOf, helloOf('n1', 'n0')],
  ]) {
    assert.deepEqual(make().receive(hello, false), { kind: 'skipped', hello })
    assertRejected(make().receive(hello, true), /does not prove the replicas' secret: upgrade it/)
  }
  const acceptor = acceptorOf()
  acceptor.receive(dialerOf().open(false), false)
  assertRejected(acceptor.receive(helloOf('n1', 'n0'), false), /invalid fields/)
})

test('a peer without a secret reads the first frame as a HELLO, or as the remedy', () => {
  const mismatchWith = (isRequired) =>
    helloMismatch(helloOf('n0', ''), asHello(dialerOf().open(isRequired)))
  assert.equal(mismatchWith(false), undefined)
  assert.match(mismatchWith(true), /it rejects this replica: n0 does not prove .* for a downgrade$/)
})

test('no frames that lack the secret pass or throw', () => {
  const token = fc.oneof(fc.stringMatching(/^[0-9a-f]{64}$/), fc.anything())
  const fields = fc.record({ nonce: token, proof: token }, { requiredKeys: [] })
  const frame = fc.oneof(
    fc.anything(),
    fields,
    fields.map((one) => ({ ...helloOf('n1', 'n0'), ...one })),
  )
  fc.assert(
    fc.property(fc.boolean(), frame, frame, (dials, first, second) => {
      const side = dials ? dialerOf() : acceptorOf()
      if (dials) side.open(true)
      const step = side.receive(first, true)
      assert.equal((step.kind === 'continues' ? side.receive(second, true) : step).kind, 'rejected')
    }),
    { numRuns: 300 },
  )
})
