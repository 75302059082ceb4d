/** A broker group whose replicas know only each other's host names. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { NOTHING_WRONG } from '../load/checker.ts'
import { Deployment } from './deployment.ts'
import { noNamespaces } from './namespaces.ts'

const NEW_ADDRESS = '10.0.0.99'

test('a member of a group with host names changes its address and rejoins automatically', {
  skip: noNamespaces(),
}, async (context) => {
  const deployment = await Deployment.start(context, undefined, { usesNames: true })
  const load = deployment.load(context, 'Moves')
  await load.request('more 200')

  deployment.move('n2', NEW_ADDRESS)
  await deployment.clusterUntil((ids) => ids.size === 3 && ids.has(NEW_ADDRESS))
  // From here on nothing can be written without the member that moved.
  await deployment.killBroker('n0')
  await load.request('more 200')
  const { summary, audit } = await load.request('end')
  context.diagnostic(String(summary))
  assert.deepEqual(audit, NOTHING_WRONG)
})
