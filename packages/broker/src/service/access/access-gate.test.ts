import assert from 'node:assert/strict'
import { test } from 'node:test'
import { FakeClock } from '@ringledger/base'
import { encodeHost, isSignedWith, type RemotingCommand, signed } from '@ringledger/protocol'
import type { Action, PolicyEntry, UserRow } from '@ringledger/store/state'
import { ReplicatedState } from '@ringledger/store/state'
import { Permissions } from '../../../../acl/src/permissions.ts'
import type { AccessSettings } from '../../../../settings/src/access-keys.ts'
import { vouchFor } from '../../shared/addresses/forwarded-address.ts'
import { grantKey, hostDigits } from '../../shared/core-port-api.ts'
import { GrantedSends } from '../../shared/granted-sends.ts'
import { FORWARDED_FLAG, isSend } from '../../shared/leader-requests.ts'
import { TestBroker } from '../broker-agent-fake.ts'
import type { BrokerRequest } from '../common/context/request.ts'
import { AccessGate } from './access-gate.ts'
import { Grants } from './grants.ts'

const SETTINGS: AccessSettings = {
  authenticationEnabled: true,
  authorizationEnabled: true,
  authenticationWhitelist: [],
  authorizationWhitelist: [],
  firstUsers: [],
  innerCredentials: { accessKey: 'inner', secretKey: 'inner-secret' },
}

const person = (username: string, more: Partial<UserRow> = {}): UserRow => ({
  username,
  password: `${username}-secret`,
  userType: 'Normal',
  userStatus: 'enable',
  ...more,
})

class World {
  readonly clock = new FakeClock()
  readonly lines: string[] = []
  readonly users = new Map<string, UserRow>()
  readonly gate: AccessGate
  /** What the core thread knows. */
  readonly granted: GrantedSends
  readonly #secretKeys = new Map<string, string>()
  readonly #changes = new Int32Array(new SharedArrayBuffer(4))
  readonly #onChange: () => void
  #permissions: Permissions | undefined
  #version = FIRST_VERSION

  constructor(settings: Partial<AccessSettings> = {}) {
    for (const user of [
      person('normal'),
      person('root', { userType: 'Super' }),
      person('away', { userStatus: 'disable' }),
    ]) {
      this.users.set(user.username, user)
    }
    this.granted = new GrantedSends(this.#changes, {
      put: (grant) => this.#secretKeys.set(grantKey(grant), grant.secretKey),
      clear: () => this.#secretKeys.clear(),
    })
    const world = this
    const { derived } = new ReplicatedState()
    const grants = new Grants({
      derived,
      clock: new FakeClock(0),
      settings: { ...SETTINGS, ...settings },
      tables: {
        get version() {
          return world.#version
        },
      },
      port: {
        grantSend: (grant) => this.granted.put({ ...grant, changes: this.#changes[0]! }),
        withdrawGrants: () => Atomics.add(this.#changes, 0, 1),
      },
      connections: { hostOf: () => HOST },
    })
    this.#onChange = () => grants.duty()
    this.gate = new AccessGate({
      settings: { ...SETTINGS, ...settings },
      grants,
      derived,
      users: { get: (name) => this.users.get(name), permissionsOf: () => this.#permissions },
      world: { clusterName: 'DefaultCluster', topicAt: () => 'T' },
      clock: this.clock,
      connections: { addressOf: () => '10.1.2.3:5000' },
      log: (line) => this.lines.push(line),
    })
  }

  set rights(permissions: Permissions | undefined) {
    this.#permissions = permissions
    this.#version = { ...this.#version }
    this.#onChange()
  }

  grant(entries: readonly PolicyEntry[]): void {
    this.rights = new Permissions({ policies: [{ policyType: 'Custom', entries }] })
  }

  /** Why the request is rejected; undefined when it is admitted. */
  ask(code: number, username = '', how: Partial<Asked> = {}): string | undefined {
    const { secretKey = `${username}-secret`, ext = EXT, flag = 0, remark } = how
    const init = { code, ext, body: BODY, version: 493 }
    const credentials = { accessKey: username, secretKey }
    const request = username === '' ? init : signed(init, credentials)
    const ticket = { connectionId: 1, opaque: 1, oneWay: false, code, ignoresFailure: false }
    const asked = { ...request, ticket, language: 'JAVA' } as unknown as BrokerRequest
    const voucher = remark?.(asked.ext)
    const command = { ...asked, flag, remark: voucher } as unknown as RemotingCommand
    const isFast = (): boolean => {
      const key = grantKey({ host: hostDigits(HOST), username, topic: 'T' })
      const known = this.granted.trust(1) ? this.#secretKeys.get(key) : undefined
      return isSend(code) && flag === 0 && known !== undefined && isSignedWith(known, command)
    }
    const wasFast = isFast()
    try {
      this.gate.admit(asked, command)
      const mayBeFast = isSend(code) && username !== '' && flag === 0
      assert.equal(isFast(), mayBeFast, `${code} of ${username} on the fast path`)
      return undefined
    } catch (error) {
      assert.equal(wasFast || isFast(), false, `${code} of ${username} on the fast path`)
      assert.equal((error as { code?: number }).code, 16, String(error))
      return (error as Error).message
    }
  }
}

interface Asked {
  readonly secretKey: string
  readonly ext: Record<string, string>
  readonly flag: number
  readonly remark: (ext: Record<string, string>) => string
}

const HOST = encodeHost('10.1.2.3', 5000)
const FIRST_VERSION = { stateVersion: 0, timestamp: 0, counter: 0 }

/** Every field in which a request names a topic or a group. */
const EXT: Record<string, string> = {
  ...{ topic: 'T', b: 'T', topicList: 'T', consumerGroup: 'G', group: 'G', groupName: 'G' },
  ...{ destGroup: 'G', srcGroup: 'G', compareGroup: 'G', offset: '0', commitLogOffset: '0' },
  parentTopic: 'T',
}
const BODY = Buffer.from(
  JSON.stringify({
    topic: 'T',
    consumerGroup: 'G',
    groupName: 'G',
    mqSet: [{ topic: 'T' }],
    acks: [{ c: 'G', t: 'T' }],
    topicConfigList: [{ topicName: 'T' }],
    groupConfigList: [{ groupName: 'G' }],
    topicList: ['T'],
    groupNameList: ['G'],
    subscriptionSet: [{ group: 'G', topic: 'T' }],
    consumerDataSet: [{ groupName: 'G', subscriptionDataSet: [{ topic: 'T' }] }],
  }),
)

/** The permissions that each request needs: all of them, each with one of its actions. */
const TABLE: Readonly<Record<string, readonly number[]>> = {
  '': [46, 305, 900001, 900002, 900_014, 900_015],
  'Topic:T Pub': [10, 310, 320, 324, 325, 37, 370],
  'Topic:T Create': [17, 18, 513],
  'Topic:T Delete': [215, 5002, 900_013],
  'Topic:%DLQ%G Sub': [900_010],
  'Topic:%DLQ%G Sub, Group:G Sub': [900_011],
  'Topic:%DLQ%G Delete': [900_012],
  'Topic:T Update': [323],
  'Topic:T Get': [33, 300, 351, 200_075, 200_076, 900_020, 900_021, 900_080, 900_081],
  'Topic:T Sub|Get': [202, 12, 29, 30, 31, 32],
  'Topic:* Get|List': [21],
  'Group:G Sub': [35],
  'Group:G Sub|Get': [352, 38],
  'Group:G Get': [203, 307, 343, 200_078, 900_016, 900_110],
  'Group:G Update': [200_079],
  'Group:G Delete': [207, 5003],
  'Group:G Create|Update': [200, 225],
  'Group:* Get|List': [201],
  'Group:G Sub, Topic:T Sub': [
    ...[11, 34, 36, 41, 42, 309, 361, 400],
    ...[200_050, 200_051, 200_052, 200_053, 200_054, 200_070, 200_071, 200_151],
  ],
  'Group:G Sub|Get, Topic:T Sub|Get': [14, 200_055],
  'Group:G Sub|Update, Topic:T Sub|Update': [15, 401],
  'Group:G Get, Topic:T Get': [208, 223, 303, 308, 321, 345, 200_077],
  'Group:G Update, Topic:T Update': [222, 314, 353, 900_017, 900_111],
  'Cluster:DefaultCluster Get': [
    ...[26, 28, 43, 45, 60, 61, 204, 315, 317, 328, 354, 355, 402, 907, 1005, 1006, 1007, 2003],
    ...[3004, 3005, 3009, 3010, 200_074, 900_003, 900_050, 900_052, 900_070, 900_071],
  ],
  'Cluster:DefaultCluster Update': [
    ...[25, 306, 316, 329, 902, 903, 1002, 2001, 2002, 2004, 5001],
    ...[3001, 3002, 3003, 3006, 3007, 3008, 900_004, 900_005, 900_040, 900_041],
    ...[900_042, 900_043, 900_045, 900_051, 900_072, 900_082, 900_083, 900_084, 900_090],
  ],
}

function entriesOf(text: string): { resource: string; actions: Action[] }[] {
  if (text === '') return []
  return text.split(', ').map((need) => {
    const [resource = '', actions = ''] = need.split(' ')
    return { resource, actions: actions.split('|') as Action[] }
  })
}

const allow = (resource: string, actions: readonly string[]): PolicyEntry => ({
  resource,
  actions,
  decision: 'Allow',
})

test('every supported request has a rule, and needs exactly its permissions', (t) => {
  const broker = new TestBroker()
  t.after(() => broker.close())
  const inTable = new Map<number, string>()
  for (const [permissions, codes] of Object.entries(TABLE)) {
    for (const code of codes) inTable.set(code, permissions)
  }
  const missing = [...broker.agent.handlers.keys()].filter((code) => !inTable.has(code))
  assert.deepEqual(missing, [], 'add the new codes to needs.ts and to this table')
  const world = new World()
  for (const [code, text] of inTable) {
    const needs = entriesOf(text)
    assert.equal(world.ask(code), 'username cannot be null.', `${code}`)
    assert.equal(world.ask(code, 'nobody'), 'User:nobody is not found.')
    assert.equal(world.ask(code, 'away'), 'User:away is disabled.')
    for (const username of ['normal', 'root']) {
      assert.equal(world.ask(code, username, { secretKey: 'x' }), 'check signature failed.')
    }
    assert.equal(world.ask(code, 'root'), undefined)
    world.rights = undefined
    assert.equal(world.ask(code, 'normal') === undefined, needs.length === 0, `${code} unasked`)
    for (const [at, { resource, actions }] of needs.entries()) {
      const others = needs.filter((_need, other) => other !== at)
      const granted = others.map((need) => allow(need.resource, need.actions))
      world.grant(granted)
      assert.match(world.ask(code, 'normal') ?? '', /has no permission to access/, `${code}`)
      for (const action of ['Pub', 'Sub', 'Create', 'Update', 'Delete', 'Get', 'List'] as const) {
        world.grant([...granted, allow(resource, [action])])
        const isAdmitted = world.ask(code, 'normal') === undefined
        assert.equal(isAdmitted, actions.includes(action), `${code} with ${action}`)
      }
    }
  }
})

test('white lists free a request from its signature and from its permission, independently', () => {
  const onlyUnsigned = new World({ authenticationWhitelist: [28] })
  assert.match(onlyUnsigned.ask(28) ?? '', /has no permissions/)
  const free = new World({ authenticationWhitelist: [28], authorizationWhitelist: [28, 26] })
  assert.equal(free.ask(28), undefined)
  assert.equal(free.ask(28, 'root', { secretKey: 'x' }), undefined)
  assert.equal(free.ask(26, 'normal'), undefined)
  assert.equal(free.ask(26), 'username cannot be null.')
  const managed = new World({ authenticationWhitelist: [3001], authorizationWhitelist: [3001] })
  assert.equal(managed.ask(3001), 'username cannot be null.')
})

test('without authorization every user may do everything, but manage users', () => {
  const world = new World({ authorizationEnabled: false })
  assert.equal(world.ask(25, 'normal'), undefined)
  assert.match(world.ask(3005, 'normal') ?? '', /no matched policies/)
})

test('a broker without authentication protects its users', () => {
  const world = new World({ authenticationEnabled: false, authorizationEnabled: false })
  assert.equal(world.ask(310), undefined)
  assert.equal(world.ask(3001), 'username cannot be null.')
  assert.match(world.ask(3001, 'normal') ?? '', /no matched policies/)
  assert.equal(world.ask(3001, 'root'), undefined)
})

test('a request that was forwarded counts as coming from its client, if a node says so', () => {
  const world = new World()
  const entry = (decision: 'Allow' | 'Deny', sourceIps: string[]): PolicyEntry => ({
    ...allow('Topic:T', ['Pub']),
    sourceIps,
    decision,
  })
  const inner = { accessKey: 'inner', secretKey: 'inner-secret' }
  const from = (address: string, credentials = inner) => ({
    flag: FORWARDED_FLAG,
    remark: (ext: Record<string, string>) => vouchFor(address, ext, credentials),
  })
  world.grant([entry('Allow', ['192.168.7.0/24'])])
  assert.match(world.ask(310, 'normal') ?? '', /from 10\.1\.2\.3, no matched/)
  assert.equal(world.ask(310, 'normal', from('192.168.7.9')), undefined)
  const forged = from('192.168.7.9', { ...inner, secretKey: 'guess' })
  assert.match(world.ask(310, 'normal', forged) ?? '', /from an unknown address/)
  world.grant([entry('Deny', ['192.168.7.0/24']), allow('Topic:*', ['Pub'])])
  assert.equal(world.ask(310, 'normal'), undefined)
  assert.match(world.ask(310, 'normal', { flag: FORWARDED_FLAG }) ?? '', /the decision is deny/)
})

test('rejections are counted, and logged once a minute for each client without secrets', () => {
  const world = new World()
  for (let times = 0; times < 5; times++) world.ask(310, 'normal', { secretKey: 'wrong-secret' })
  assert.equal(world.gate.rejections, 5)
  assert.equal(world.lines.length, 1)
  assert.match(
    world.lines[0] ?? '',
    /10\.1\.2\.3:5000: SEND_MESSAGE_V2 \(310\) of user "normal" was rejected/,
  )
  world.ask(310, 'a\nb')
  assert.match(world.lines[1] ?? '', /user "a\\nb" was rejected: [^;]*$/)
  world.clock.advance(60_000)
  world.ask(310, 'normal', { secretKey: 'wrong-secret' })
  assert.match(world.lines[2] ?? '', /"normal" .*; repeated 4 times/)
  assert.doesNotMatch(world.lines.join(), /secret/)
})
