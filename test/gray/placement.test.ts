/** A leader that replicates well, but is the wrong one for its clients. */
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { STEADY_LEADER } from '../harness/cluster.ts'
import { noLab, othersThan, PEER_TRAFFIC } from './lab.ts'
import { acknowledges, reports, useLab } from './trial.ts'

describe('name servers', { skip: noLab() }, () => {
  const trial = useLab({ settings: STEADY_LEADER })

  test('a leader that reaches no name server is replaced before its route expires', (context) =>
    trial(context, async ({ lab, leader, produce }) => {
      const connected = await produce({ paceMs: 250 })
      lab.links.drop(leader, 'tcp dport 9876')
      await reports(leader, 'no_name_server')
      await lab.leader(othersThan(leader))
      assert.doesNotMatch(lab.logOf('client'), /namesrv\.broker_expired/)
      await acknowledges(connected, 4)
      // This producer has only the new route.
      await acknowledges(await produce())
    }))
})

describe('preferredLeaderId', { skip: noLab() }, () => {
  const trial = useLab({ settings: { preferredLeaderId: 'n0;n1' } })

  test('the second preferred replica leads while the first is down', (context) =>
    trial(context, async ({ lab, produce }) => {
      await lab.leader(['n0'])
      const load = await produce()
      // n1 misses entries, so only n2 can win the election.
      lab.links.drop('n1', ...PEER_TRAFFIC)
      await acknowledges(load)
      const logLength = lab.logOf('n2').length
      // Otherwise the kernel of n0 would still deliver them after the kill.
      lab.links.drop('n0', ...PEER_TRAFFIC)
      await lab.kill('n0')
      lab.links.allow('n1')
      await lab.leader(['n1'])
      assert.match(lab.logOf('n2').slice(logLength), /leader in term/)
      await acknowledges(load)
      await lab.heal()
      await lab.leader(['n0'])
      await acknowledges(load)
    }))
})
