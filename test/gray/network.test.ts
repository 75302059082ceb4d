/** Long links, and partitions that leave the leader its majority. */
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { STEADY_LEADER } from '../harness/cluster.ts'
import { eventually } from '../harness/eventually.ts'
import { mqadmin } from '../harness/mqadmin.ts'
import { missingTools } from '../support/external-tools.ts'
import {
  addressOf,
  BROKER_NAME,
  GROUP_ADDRESS,
  hostOf,
  NAME_SERVER,
  noLab,
  othersThan,
  PEER_TRAFFIC,
} from './lab.ts'
import { measureLatencies } from './latencies.ts'
import { acknowledges, doctorFinds, useLab } from './trial.ts'

/** So long that the CPU time of a slow machine is small beside it. */
const ROUND_TRIP_MS = 400

function median(values: readonly number[]): number {
  return Math.round(values.toSorted((a, b) => a - b)[values.length >> 1])
}

describe('the network', { skip: noLab() || missingTools('haproxy') }, () => {
  const trial = useLab({ hasBalancer: true, settings: STEADY_LEADER })

  test('sends continue while HAProxy reaches only the followers', (context) =>
    trial(context, async ({ lab, leader, produce }) => {
      // HAProxy begins with all replicas up, so an early connection could already be at a follower.
      const knowsFollowers = async () =>
        othersThan(leader).every((id) =>
          lab.logOf('balancer').includes(`${BROKER_NAME}/${id} is `),
        ) || undefined
      await eventually(knowsFollowers, { what: 'the first checks of HAProxy' })
      const load = await produce({ address: GROUP_ADDRESS })
      await acknowledges(load)
      lab.links.drop('balancer', `ip saddr ${hostOf(leader)}`)
      await acknowledges(load)
    }))

  test('doctor names a follower that is cut off, and approves no restart', (context) =>
    trial(context, async ({ lab, leader, produce }) => {
      const approves = () => mqadmin(['doctor', '-n', NAME_SERVER, '--wait', '120'])
      const load = await produce()
      await approves()
      const [follower] = othersThan(leader)
      lab.links.drop(follower, ...PEER_TRAFFIC)
      await acknowledges(load)
      const named = new RegExp(`${follower} .*is not replicating`)
      await doctorFinds(named)
      await doctorFinds(named, '--wait', '2')
      await lab.heal()
      await approves()
    }))

  test('beside another consumer, a pop and its acknowledgement each take one round trip', (context) =>
    trial(context, async ({ lab, leader }) => {
      await lab.createTopic('Popped', 1)
      await lab.links.shape({ roundTripMs: ROUND_TRIP_MS })
      const load = { messages: 10, paceMs: ROUND_TRIP_MS / 8 }
      const { send, pop, ack } = await measureLatencies(addressOf(leader), 'Popped', load)
      const summary = `send ${median(send)} ms, pop ${median(pop)} ms, ack ${median(ack)} ms`
      context.diagnostic(summary)
      assert.ok(Math.min(...send, ...pop, ...ack) >= ROUND_TRIP_MS, 'each waits for a follower')
      assert.ok(Math.max(median(pop), median(ack)) < 1.5 * median(send), summary)
    }))
})
