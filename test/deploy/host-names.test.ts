/**
 * A group of which the members know only host names. One is started as by systemd, two as by
 * Kubernetes; all with the settings of the manifest.
 */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { eventually } from '../harness/eventually.ts'
import { NOTHING_WRONG } from '../load/checker.ts'
import { ROOT } from '../support/run-command.ts'
import { DrivenClient } from './deployment.ts'
import { noNamespaces } from './namespaces.ts'
import { commandOf, NAME_SERVER, Pods, short } from './pods.ts'

const NAMES = ['ringledger-0', 'ringledger-1', 'ringledger-2']
const MOVED = 'ringledger-2'

/** The command of a unit of systemd, with these settings behind it. */
function unitCommand(unit, ...settings) {
  const text = readFileSync(join(ROOT, 'deploy/systemd', unit), 'utf8')
  const [, line] = /^ExecStart=(.+)$/m.exec(text)
  return [...line.replace('/opt/ringledger', ROOT).split(' '), ...settings]
}

async function startAll(pods) {
  await pods.prepare(NAMES.length)
  const brokers = NAMES.map((pod) => {
    if (pod === MOVED) {
      return pods.start(
        pod,
        unitCommand('ringledger-broker.service', `brokerIP1=${pod}.ringledger`),
      )
    }
    return pods.start(pod, commandOf('ringledger'))
  })
  await Promise.all(brokers.map((server) => server.reached('serving')))
}

test('a member of a group with host names changes its address and rejoins automatically', {
  skip: noNamespaces(),
}, async (context) => {
  const pods = new Pods()
  context.after(() => pods.end())
  await startAll(pods)
  const client = [
    process.execPath,
    join(ROOT, 'test/deploy/client.ts'),
    'load',
    NAME_SERVER,
    'Moves',
  ]
  const load = new DrivenClient(pods.line('client', ...client), join(pods.directory, 'client.log'))
  context.after(() => load.end())
  await load.request('more 200')

  pods.network.move(short(MOVED), '10.0.0.99')
  pods.addresses.set(`${MOVED}.ringledger`, '10.0.0.99')
  pods.writeHosts()
  await eventually(
    async () => {
      const all = await pods.brokers()
      return all.length === 3 && all.some(([, address]) => address === '10.0.0.99')
        ? true
        : undefined
    },
    { what: 'the registration at the new address' },
  )
  // From here on nothing can be written without the member that moved.
  await pods.servers.get('ringledger-0').stop('SIGTERM')
  await load.request('more 200')
  const { summary, audit } = await load.request('end')
  context.diagnostic(String(summary))
  assert.deepEqual(audit, NOTHING_WRONG)
})
