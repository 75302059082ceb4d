/** The calm day of docs/guarantees.md with real clients. test/README.md lists its variables. */
import assert from 'node:assert/strict'
import { loadavg } from 'node:os'
import { type TestContext, test } from 'node:test'
import { randomBetween, seededRandom } from '@ringledger/base'
import { lacksRelease, releasedCheckout } from '../harness/released.ts'
import { missingTools } from '../support/external-tools.ts'
import { ROOT } from '../support/run-command.ts'
import { Applications } from './applications.ts'
import { type Front, Operator } from './operations.ts'
import { PROGRAMS } from './programs.ts'

const { CALM_CLIENTS, CALM_OPERATIONS, CALM_REPLICAS } = process.env
const SEED = Number(process.env.SEED ?? Math.floor(Math.random() * 1e9))
const skip = missingTools('java', 'mvn', 'go', 'python3')

const OPERATIONS: Record<string, (operator: Operator) => Promise<void>> = {
  electMaster: (operator) => operator.electMaster(),
  retention: (operator) => operator.expireSegments(),
  backup: (operator) => operator.backUpLeader(),
  certificates: (operator) => operator.renewCertificates(),
  keys: (operator) => operator.changeKeys(),
  replacement: (operator) => operator.replaceLeader(),
  restart: (operator) => operator.restartOneByOne(),
  relayRestart: (operator) => operator.restartLocalRelay(),
  kill: (operator) => operator.killLeader(),
  upgrade: (operator) => operator.upgrade(),
  downgrade: (operator) => operator.downgrade(releasedCheckout()),
  // The last release must also open a store that this one has not closed.
  crashDowngrade: (operator) => operator.downgrade(releasedCheckout(), ['SIGTERM', 'SIGKILL']),
}

/** Returns the violations of the calm day. */
async function rehearse(
  t: TestContext,
  front: Front,
  clients: string[],
  operations: string[],
  isOpen = false,
) {
  const steps = CALM_OPERATIONS?.split(',') ?? operations
  const isReleased = CALM_REPLICAS === 'released' || steps.includes('upgrade')
  const operator = await Operator.start(isReleased ? releasedCheckout() : ROOT, front, isOpen)
  const isGuaranteed = front !== 'none' && !steps.includes('crashDowngrade')
  const applications = new Applications(operator.brokerGroups, operator, isGuaranteed)
  operator.afterStep = () => applications.flow()
  operator.beforeDrain = (absence) => applications.awaitRouteOutside(absence)
  t.after(async () => {
    applications.stopSending()
    if (!t.passed) console.error(operator.cluster.logs(), applications.violations())
    console.log(applications.delayLines().join('\n'))
    await operator.stop()
  })
  await applications.start(CALM_CLIENTS?.split(',') ?? clients)
  for (const name of steps) {
    console.log(`${name} begins at ${new Date().toISOString()}, load ${loadavg()[0].toFixed(1)}`)
    await applications.during(name, () => OPERATIONS[name](operator))
  }
  await applications.finish()
  assert.equal(applications.missing(), undefined)
  return applications.violations()
}

function shuffled(names: string[]): string[] {
  const random = seededRandom(SEED)
  const order: string[] = []
  for (const name of names) order.splice(randomBetween(random, 0, order.length + 1), 0, name)
  return order
}

test(`planned operations fail no send, and repeat, reorder or stall no message (SEED=${SEED})`, {
  skip,
}, async (t) => {
  // The change of keys has three rolling restarts.
  const day = ['electMaster', 'retention', 'backup', 'certificates', 'keys', 'replacement']
  assert.deepEqual(await rehearse(t, 'shared port', Object.keys(PROGRAMS), shuffled(day)), [])
})

const RELAYED_DAYS = {
  relay: ['electMaster', 'retention', 'restart', 'replacement', 'kill'],
  'local relay': ['electMaster', 'restart', 'relayRestart', 'replacement', 'kill'],
}

for (const [front, day] of Object.entries(RELAYED_DAYS)) {
  test(`through a ${front}, a crash stalls no remoting client either (SEED=${SEED})`, {
    skip,
  }, async (t) => {
    const operations = shuffled(day)
    const violations = await rehearse(t, front, ['java5', 'java4', 'go', 'cpp'], operations)
    // docs/operate/relay.md: "A repeated send may be stored twice". Without a leader, it fails.
    const isOfCrash = (one: string) => /^(a duplicate|a failed send) of \S+ after kill/.test(one)
    assert.deepEqual(
      violations.filter((one) => !isOfCrash(one)),
      [],
    )
  })
}

for (const [kind, isOpen] of Object.entries({ 'with users': false, 'without users': true })) {
  test(`${kind}, a rolling upgrade from the last release and a downgrade are planned operations`, {
    skip: skip || lacksRelease(),
  }, async (t) => {
    const [clients, operations] = [Object.keys(PROGRAMS), ['upgrade', 'downgrade']]
    assert.deepEqual(await rehearse(t, 'shared port', clients, operations, isOpen), [])
  })
}

/**
 * The guarantee needs a group address, and that nothing fails. Otherwise "Delivery is at least
 * once" (docs/concepts/delivery.md), and "A request in flight can fail" (docs/operate/failover.md).
 */
function unexcused(violations: string[]): string[] {
  return violations.filter((one) => !/^a (duplicate|failed send|late message) of /.test(one))
}

test('a downgrade of replicas that have crashed loses and reorders nothing', {
  skip: skip || lacksRelease(),
}, async (t) => {
  const clients = Object.keys(PROGRAMS)
  const violations = await rehearse(t, 'shared port', clients, ['upgrade', 'crashDowngrade'])
  assert.deepEqual(unexcused(violations), [])
})

test('without a group address, gRPC clients and ringledger/messaging lose and reorder nothing', {
  skip: skip || lacksRelease(),
}, async (t) => {
  const clients = ['grpc-java', 'grpc-go', 'grpc-python', 'messaging']
  const violations = await rehearse(t, 'none', clients, [
    'upgrade',
    'electMaster',
    'restart',
    'kill',
  ])
  assert.deepEqual(unexcused(violations), [])
})
