import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RequestCode } from '@ringledger/protocol'
import { readAcl } from '@ringledger/store/state'
import { Tenants } from '../../broker/src/service/access/tenants-fake.ts'
import { invalidDenials } from './acl-effects.ts'
import { entriesOf, parsePolicies, splitResources } from './acl-syntax.ts'

const subject = 'User:shop'
const DENIAL = { resource: 'Topic:Own', actions: ['Pub', 'Sub'], decision: 'Deny' }
/** 0.4.0 stored these as they are. */
const INVALID = [
  ['Topic: Own', /unexpected " "/],
  ['Topic:Own\u200b', /unexpected "\\u\{200b\}"/],
  ['Topic:Own.*', /unexpected "\.\*"/],
  ['Topic:"Own"', /unexpected """/],
  ['Topic:*wn', /only at the end/],
  ['Topic:Own;Topic:Vault', /it is a list/],
  ['Topic:%LMQ%a，Topic:Own', /it is a list/],
  ['Topic:%RETRY%OwnGroup', /deny Group:name/],
  ['Namespace:shop', /no request is checked/],
]

function started(t) {
  const tenants = new Tenants()
  t.after(() => tenants.close())
  const tables = () => tenants.broker.store.state.access
  return {
    broker: tenants.broker,
    tables,
    stored: () => entriesOf(tables().acls.get(subject).policies),
    put: (...entries) =>
      tenants.ask('bank', RequestCode.AUTH_CREATE_ACL, { subject }, { policies: [{ entries }] }),
    remove: (ext) => tenants.ask('bank', RequestCode.AUTH_DELETE_ACL, { subject, ...ext }),
  }
}

test('the broker stores every part of an entry, or nothing', (t) => {
  const { put, remove, stored } = started(t)
  const before = stored()
  for (const [part, reason] of [
    ...INVALID.map(([resource, problem]) => [{ resource }, problem]),
    [{ resource: 'Topic:*wn*', decision: 'Allow' }, /only at the end/],
    [{ resource: 'Own' }, /write Topic:name/],
    [{ actions: ['Pub', 'Subscribe'] }, /unknown action "Subscribe"/],
    [{ actions: [] }, /at least one/],
    [{ sourceIp: ['10.0.0.1'] }, /unknown entry field "sourceIp"/],
    [{ sourceIps: ['10.0.0.*'] }, /invalid source address/],
    [{ sourceIps: Array(257).fill('10.0.0.1') }, /at most 256/],
    [{ decision: 'Allow' }, /has two entries/],
  ]) {
    assert.match(put(DENIAL, { ...DENIAL, ...part }).remark ?? '', reason)
  }
  assert.match(remove({ resource: 'Topic:Own,Topic:OwnLite' }).remark, /it is a list/)
  assert.match(remove({ resource: 'Topic:Own', policyType: 'Defualt' }).remark, /policy type/)
  assert.deepEqual(stored(), before)
  put({ resource: ' topic:Own ', actions: ['pub', ' Sub'], decision: 'deny', sourceIps: null })
  assert.deepEqual(stored(), before.with(0, { policyType: 'Custom', ...DENIAL }))
})

test('unusual names stay valid, and a blank never makes a wildcard', () => {
  const resources = [
    '*',
    'Topic:%LMQ%home/客厅 1',
    'Cluster:华东',
    'Topic:eu.1_REPLY_TOPIC',
    'Group:a|b*',
  ]
  const entries = splitResources(resources.join('， ')).map((resource) => ({ ...DENIAL, resource }))
  assert.deepEqual(
    parsePolicies([{ entries }]).map(({ resource }) => resource),
    resources,
  )
  assert.deepEqual(splitResources('Topic:a * group:b'), ['Topic:a *', 'group:b'])
})

test('invalid entries of 0.4.0 load, are reported, block no change, and can be deleted', (t) => {
  const { broker, tables, put, remove } = started(t)
  const entries = INVALID.map(([resource]) => ({ ...DENIAL, resource }))
  const acls = [{ subject, policies: [{ policyType: 'Custom', entries }] }]
  broker.agent.context.changes.propose({ kind: 'rights', acls }, () => {})
  broker.advance(1)
  assert.equal(put(DENIAL).code, 0)
  broker.restart(true)
  broker.lead(2)
  broker.connect(2)
  for (const [resource] of INVALID) {
    assert.equal(invalidDenials(tables())[0].resource, resource)
    assert.equal(remove({ resource }).code, 0)
  }
  assert.deepEqual(invalidDenials(tables()), [])
})

test('the limit of entries applies to the merged policy, and not to a stored one', (t) => {
  const { put, stored } = started(t)
  const entries = Array.from({ length: 4_097 }, (_, at) => ({
    ...DENIAL,
    resource: `Topic:t${at}`,
  }))
  assert.equal(put(...entries.slice(0, 4_096 - stored().length)).code, 0)
  assert.match(put(entries.at(-1)).remark, /at most 4096 entries/)
  assert.equal(readAcl({ subject, policies: [{ entries }] }).policies[0].entries.length, 4_097)
})
