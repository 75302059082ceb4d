import assert from 'node:assert/strict'
import { test } from 'node:test'
import { jsonBody, ResponseCode } from '@ringledger/protocol'
import { RejectedError, SilentError } from '../client/errors.ts'
import { migrate } from './migrate-command.ts'

const NO_MASTER = 'the name servers list no master of b'
const REJECTION = new RejectedError(ResponseCode.SYSTEM_ERROR, NO_MASTER, NO_MASTER)
const SOURCE = {
  ...{ master: 'm:1', mode: 'Master/Slave', stateVersion: 0, fileBytes: 1_024, tablesMs: 1 },
  ...{ minPosition: 0, maxPosition: 100, writeBytesPerSecond: 0, others: [], clients: {} },
}
const PLAN = { master: 'm:1', firstPosition: 0, raftFirstPosition: 4_096, replicas: { n0: 'n0:1' } }
const FOUND = { problems: [], notes: [], source: SOURCE }
const MISSING = { problems: [NO_MASTER], notes: [] }

/** One replica that responds in turn with `inspect` and `switch`, each of which takes 25 s. */
function start(context, { hasPlan = true, dryRun = false, ...responses }) {
  let nowMs = 0
  context.mock.method(performance, 'now', () => nowMs)
  const status = {
    ...{ id: 'n0', memberIds: ['n0'], address: 'n0:1', brokerName: 'b', leads: true },
    ...{ phase: hasPlan ? 'copying' : 'empty', plan: hasPlan ? PLAN : undefined, problem: '' },
    ...{ copiedPosition: 100, isCaughtUp: true, warnings: [], oldBrokers: [] },
  }
  const run = { status, requests: [], output: '' }
  const respond = (action) => {
    if (action === 'status') return status
    run.requests.push(action)
    if (action === 'prepare') return PLAN
    nowMs += 25_000
    const response = responses[action].length > 1 ? responses[action].shift() : responses[action][0]
    if (response instanceof Error) throw response
    if (action === 'switch') status.phase = 'finished'
    return response
  }
  const admin = {
    invokeBroker: async (_, { ext }) => ({ code: 0, body: jsonBody(respond(ext.action)) }),
  }
  const sink = { write: (text) => (run.output += text) }
  run.view = migrate.run(admin, { standby: ['n0:1'], dryRun }, sink)
  return run
}

test('a resumed migration waits for a master that has not registered yet', async (context) => {
  const run = start(context, { inspect: [MISSING, FOUND], switch: [{ attempt: 1 }] })
  assert.match((await run.view).json.text, /^b is migrated/)
  assert.match(run.output, /^waiting +n0: the name servers list no master/)
})

test('after 60 s without a master it reports that, and changes nothing', async (context) => {
  const run = start(context, { inspect: [MISSING] })
  const { exitCode, json } = await run.view
  assert.deepEqual([exitCode, json.problems], [1, [`n0: ${NO_MASTER}`]])
  assert.deepEqual(run.requests, Array(4).fill('inspect'))
})

for (const [what, options] of [
  ['a first run without a master', { hasPlan: false, inspect: [MISSING] }],
  ['a dry run without a master', { dryRun: true, inspect: [MISSING] }],
  ['a run whose master has a problem', { inspect: [{ ...FOUND, problems: ['enableLmq=true'] }] }],
]) {
  test(`${what} fails at once`, async (context) => {
    const run = start(context, options)
    assert.deepEqual([(await run.view).exitCode, run.requests], [1, ['inspect']])
  })
}

test('a rejected switch is retried', async (context) => {
  const run = start(context, { inspect: [FOUND], switch: [REJECTION, { attempt: 1 }] })
  assert.match((await run.view).json.text, /^b is migrated/)
  assert.match(run.output, /^waiting +the name servers list no master/m)
})

test('a run whose switch another one has begun reports that one', async (context) => {
  const run = start(context, { inspect: [FOUND], switch: [REJECTION] })
  const phaseOf = () => (run.requests.includes('switch') ? 'finished' : 'copying')
  Object.defineProperty(run.status, 'phase', { get: phaseOf })
  assert.match((await run.view).json.text, /^b is migrated/)
  assert.deepEqual(run.requests, ['inspect', 'prepare', 'switch'])
})

for (const [what, error, count] of [
  ['that is rejected for 60 s fails with the cause', REJECTION, 4],
  ['without a response is not repeated', new SilentError('n0:1', 'noResponse', 'timeout'), 1],
]) {
  test(`a switch ${what}`, async (context) => {
    const run = start(context, { inspect: [FOUND], switch: [error] })
    await assert.rejects(run.view, error)
    assert.deepEqual(run.requests, ['inspect', 'prepare', ...Array(count).fill('switch')])
  })
}
