/** What docs/operate/containers.md says about more and fewer brokers, with the plain manifest. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { missingTools } from '../support/external-tools.ts'
import { noCluster } from './cluster.ts'
import { runScenarios } from './run-scenarios.ts'

test('a group grows from three pods to five, one loses its volume, and it shrinks again', {
  skip: noCluster() || missingTools('java', 'mvn'),
}, async () => {
  await runScenarios(['manifest-replicas'], (_, { acknowledged }) => assert.ok(acknowledged > 0))
})
