/**
 * What the tests of this folder share. Invariant: a trial starts on a healthy broker group, and
 * ends with an audit of every replica after the faults have ended.
 */
import assert from 'node:assert/strict'
import { after, before, type TestContext } from 'node:test'
import { eventually, within } from '../harness/eventually.ts'
import { runMqadmin } from '../harness/mqadmin.ts'
import { auditNode } from '../load/audit.ts'
import { NOTHING_WRONG } from '../load/checker.ts'
import { Load, type LoadOptions } from '../load/load.ts'
import { queueEnds } from '../load/read-topic.ts'
import { type LoadRecord, QUEUES } from '../load/record.ts'
import { addressOf, httpGet, Lab, type LabOptions, NAME_SERVER, REPLICAS } from './lab.ts'

export interface Trial {
  readonly lab: Lab
  /** At the start of the trial. */
  readonly leader: string
  readonly context: TestContext
  /** Starts a producer on a new topic. Resolves after its first acknowledgement. */
  produce(options?: Partial<LoadOptions>): Promise<Load>
}

type RunTrial = (context: TestContext, body: (trial: Trial) => Promise<void>) => Promise<void>

let topicCount = 0

/** One lab for all tests of a `describe`. */
export function useLab(options: LabOptions): RunTrial {
  let lab: Lab
  before(async () => {
    lab = await Lab.start(options)
  })
  after(() => lab?.stop())
  return async (context, body) => {
    const loads: Load[] = []
    const produce: Trial['produce'] = async (own) => {
      const topic = `Gray${++topicCount}`
      await lab.createTopic(topic, QUEUES)
      const load = new Load({ nameServer: NAME_SERVER, topic, senders: 1, paceMs: 50, ...own })
      loads.push(load)
      await acknowledges(load, 1)
      return load
    }
    try {
      await body({ lab, leader: await lab.leader(), context, produce })
    } catch (error) {
      process.stderr.write(lab.logs())
      throw error
    } finally {
      await Promise.all([lab.heal(), ...loads.map((load) => load.end())])
      for (const { record } of loads) context.diagnostic(record.summary())
      for (const id of REPLICAS) await reports(id, undefined)
    }
    for (const { record } of loads) for (const id of REPLICAS) await delivers(id, record)
  }
}

export function acknowledges(load: Load, count = 20): Promise<void> {
  return within(load.record.more(count), { what: `${count} more acknowledgements` })
}

/** Asserts that a consumer gets all messages of an ended load from this replica. */
export async function delivers(id: string, record: LoadRecord): Promise<void> {
  const hasAll = async (): Promise<true | undefined> => {
    const ends = await queueEnds(addressOf(id), record.topic)
    return record.ends.every((end, queueId) => ends[queueId] >= end) || undefined
  }
  await eventually(hasAll, { what: `all acknowledged messages at ${id}` })
  assert.deepEqual(await auditNode(addressOf(id), record), NOTHING_WRONG)
}

/** Resolves when the replica's metrics give this cause of degradation, or none. */
export async function reports(id: string, cause: string | undefined): Promise<void> {
  const look = async (): Promise<true> => {
    const { ok, text } = await httpGet(id, '/metrics')
    assert.ok(ok, text)
    assert.equal(/^ringledger_degraded\{.*cause="(\w+)".*\} 1\b/m.exec(text)?.[1], cause)
    return true
  }
  await eventually(look, { what: `${id} reports ${cause ?? 'no degradation'}`, pauseMs: 500 })
}

/** Resolves when `mqadmin doctor` fails, and prints this. */
export async function doctorFinds(problem: RegExp, ...args: readonly string[]): Promise<void> {
  const look = async (): Promise<true> => {
    const { code, stdout, stderr } = await runMqadmin(['doctor', '-n', NAME_SERVER, ...args])
    assert.match(stdout + stderr, problem)
    assert.equal(code, 1)
    return true
  }
  await eventually(look, { what: `doctor finds ${problem}`, pauseMs: 1000 })
}
