/** Runs a calm day of docs/guarantees.md with real clients. test/README.md lists its variables. */
import assert from 'node:assert/strict'
import { loadavg } from 'node:os'
import type { TestContext } from 'node:test'
import { randomBetween, seededRandom } from '@ringledger/base'
import { releasedCheckout } from '../harness/released.ts'
import { missingTools } from '../support/external-tools.ts'
import { ROOT } from '../support/run-command.ts'
import { Applications } from './applications.ts'
import { type Front, Operator } from './operations.ts'

const { CALM_CLIENTS, CALM_OPERATIONS, CALM_REPLICAS } = process.env
export const SEED = Number(process.env.SEED ?? Math.floor(Math.random() * 1e9))
export const skip = missingTools('java', 'mvn', 'go', 'python3')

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
export async function rehearse(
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

export function shuffled(names: string[]): string[] {
  const random = seededRandom(SEED)
  const order: string[] = []
  for (const name of names) order.splice(randomBetween(random, 0, order.length + 1), 0, name)
  return order
}
