/** A leader whose core thread still sends heartbeats, but which cannot deliver messages. */
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { type Degradation, describeDegradation } from '@ringledger/base'
import { layoutOfTurn } from '../harness/thread-layout.ts'
import { HUNG_MS, httpGet, noLab, othersThan } from './lab.ts'
import { acknowledges, delivers, doctorFinds, reports, type Trial, useLab } from './trial.ts'

/** Everything here happens while the fault lasts. */
async function isReplaced(trial: Trial, cause: Degradation, fault: () => void): Promise<void> {
  const { lab, leader, context } = trial
  const load = await trial.produce({ bodyBytes: 50_000 })
  fault()
  const startMs = performance.now()
  await lab.leader(othersThan(leader))
  context.diagnostic(`another leader after ${Math.round(performance.now() - startMs)} ms`)
  await acknowledges(load)

  const sentence = new RegExp(describeDegradation(`${leader}\\b.*`, cause))
  await reports(leader, cause)
  const ready = await httpGet(leader, '/-/ready')
  assert.equal(ready.ok, false)
  // Only the replica itself knows which thread it is.
  assert.match(ready.text, cause === 'stuck_thread' ? /its broker thread is stuck/ : sentence)
  assert.match(lab.logOf(leader), new RegExp(`replica_degraded replica=${leader} cause=${cause}`))
  await delivers(await lab.leader(othersThan(leader)), await load.end())
  await doctorFinds(sentence)
}

describe('a stalled leader', { skip: noLab() }, () => {
  const run = useLab({ hasProcessFaults: true, settings: { threads: layoutOfTurn(1) } })

  test('a leader whose disk hangs is replaced and named', (context) =>
    run(context, (trial) =>
      isReplaced(trial, 'slow_disk', () => trial.lab.delaySyncs(trial.leader, HUNG_MS)),
    ))

  test('a leader whose broker thread is stuck is replaced and named', (context) =>
    run(context, (trial) =>
      isReplaced(trial, 'stuck_thread', () => trial.lab.holdBrokerThread(trial.leader)),
    ))

  test('a leader whose syncs take 2 s is replaced and named', (context) =>
    run(context, (trial) =>
      isReplaced(trial, 'slow_disk', () => trial.lab.delaySyncs(trial.leader, 2000)),
    ))
})
