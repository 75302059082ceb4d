import assert from 'node:assert/strict'
import { test } from 'node:test'
import { CHECKS } from '../checks.ts'
import { reporting, silent } from '../facts/facts-fake.ts'
import { nodeHint } from './node-hint.ts'

function cluster(...responses) {
  const nodes = responses.map((own, id) => {
    return { broker: 'b', id, selfId: `n${id}`, address: `h${id}:10911`, ...own }
  })
  return { nodes, nameServers: [], known: new Map(), expected: [], groups: [], deadLetters: [] }
}

test('an old Node.js gets a hint that names its replicas, and no finding', () => {
  const [old, current] = [reporting({ nodeWithoutSystemFunctions: '22.12.0' }), reporting({})]
  assert.equal(nodeHint(cluster(current, silent())), '')
  assert.match(
    nodeHint(cluster(old, current, old)),
    /^hint: with Node.js 22.12.0 at b n0 \(h0\), b n2 \(h2\), .* stall sends\n {2}Node.js 26.1 .*\n$/,
  )
  const findings = (own) => CHECKS.flatMap((find) => find(cluster(own)))
  assert.deepEqual(findings(old), findings(current))
})
