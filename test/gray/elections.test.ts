/** With default timeouts, slowness neither causes a useless election nor prevents a needed one. */
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { layoutOfTurn } from '../harness/thread-layout.ts'
import { noLab, othersThan, REPLICAS } from './lab.ts'
import { acknowledges, reports, useLab } from './trial.ts'

describe('elections', { skip: noLab() }, () => {
  const trial = useLab({ hasProcessFaults: true, settings: { threads: layoutOfTurn(0) } })

  test('messages of 4 MiB on links of 100 Mbit/s cause no election', (context) =>
    trial(context, async ({ lab, produce }) => {
      await lab.links.shape({ roundTripMs: 2, megabitsPerSecond: 100 })
      await produce({ patient: true })
      const term = lab.term()
      const large = await produce({ patient: true, bodyBytes: 4_190_000, paceMs: 1500 })
      await acknowledges(large, 5)
      assert.deepEqual((await large.end()).failures, new Map())
      assert.equal(lab.term(), term)
    }))

  test('the leader stays while all disks are equally slow', (context) =>
    trial(context, async ({ lab, produce }) => {
      const load = await produce({ patient: true })
      await acknowledges(load)
      const term = lab.term()
      // Close to the limit of a pending write, and above it.
      for (const delayMs of [2000, 4000]) {
        for (const id of REPLICAS) lab.delaySyncs(id, delayMs)
        await acknowledges(load, 2)
      }
      for (const id of REPLICAS) await reports(id, 'slow_disk')
      // The replicas do not become healthy at the same moment.
      await lab.heal()
      for (const id of REPLICAS) await reports(id, undefined)
      assert.equal(lab.term(), term)
    }))

  for (const delayMs of [400, 2000]) {
    test(`a leader is elected although a voter's syncs take ${delayMs} ms`, (context) =>
      trial(context, async ({ lab, leader, produce }) => {
        const load = await produce({ patient: true })
        const survivors = othersThan(leader)
        lab.delaySyncs(survivors[0], delayMs)
        await acknowledges(load)
        const term = lab.term()
        await lab.kill(leader)
        const next = await lab.leader(survivors)
        await acknowledges(load, 1)
        context.diagnostic(`slow: ${survivors[0]}, leader: ${next}, terms: ${lab.term() - term}`)
      }))
  }
})
