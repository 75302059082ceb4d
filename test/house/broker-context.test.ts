/**
 * Every member of `BrokerContext` is reachable from every service, so each new one hides a
 * dependency. The list may shrink, but must not grow.
 */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { ROOT } from './sources.ts'
import { scan } from './syntax.ts'

const MEMBERS = `
  settings liveSettings access clock random port role storeHost store changes topics clusterRoutes
  subscriptionGroups groups popConsumers producers lightQueues deduplicator recalls offsets locks
  held priorityOrder popLongPolls liteClients connections calls rebalanceNotifier stats putCounts
  openWork requestTimes retention deferred uniqueIds delayLevelsMs startedAtMs diskFull
  damagedEntries respond log
`
  .trim()
  .split(/\s+/)

const ADVICE =
  'Do not add members to BrokerContext: create the dependency in broker-services.ts and pass it ' +
  'to the constructors that need it. If you removed or renamed a member, update this list.'

function contextMembers(source: string): string[] {
  const body = /^export interface BrokerContext \{\n(.*?)^\}/ms.exec(scan(source).code)?.[1]
  assert.ok(body, `BrokerContext must be an interface that extends nothing. ${ADVICE}`)
  return Array.from(body.matchAll(/^ {2}(?:readonly )?(\w+)/gm), ([, name]) => name)
}

test('BrokerContext gets no new members', () => {
  const source = readFileSync(`${ROOT}/packages/broker/src/service/context/context.ts`, 'utf8')
  assert.deepEqual(contextMembers(source).toSorted(), MEMBERS.toSorted(), ADVICE)
})

test('properties and methods count as members, and comments do not', () => {
  const members = '  /** A comment. */\n  readonly a: A\n  b?: B\n  c(): void\n'
  const source = `export interface BrokerContext {\n${members}}\n`
  assert.deepEqual(contextMembers(source), ['a', 'b', 'c'])
  assert.throws(() => contextMembers(source.replace(' {', ' extends More {')), /extends nothing/)
})
