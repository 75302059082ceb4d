import assert from 'node:assert/strict'
import { mkdirSync, mkdtempSync, rmSync, utimesSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { FakeClock } from '@ringledger/base'
import { type Credentials, type RemotingCommand, RequestCode, signed } from '@ringledger/protocol'
import { ReplicatedState } from '@ringledger/store/state'
import { Permissions } from '../../../../../acl/src/permissions.ts'
import type { BrokerRequest } from '../../common/context/request.ts'
import { superUser } from '../users.ts'
import { AclFileGate } from './acl-file-gate.ts'

const directory = mkdtempSync(join(tmpdir(), 'acl-files-'))
after(() => rmSync(directory, { recursive: true }))
mkdirSync(join(directory, 'acl'))

const places = { directory: join(directory, 'acl'), file: join(directory, 'plain_acl.yml') }
let writes = 0

function write(path: string, text: string): void {
  writeFileSync(path, text)
  // File systems may not tell two writes of the same moment apart.
  utimesSync(path, ++writes, writes)
}

const secretOf = (accessKey: string): Credentials => ({ accessKey, secretKey: `${accessKey}-key` })
const account = (name: string, ...lines: string[]): string =>
  [
    `- accessKey: ${name}`,
    `  secretKey: ${name}-key`,
    ...lines.map((line) => `  ${line}`),
    '',
  ].join('\n')

class World {
  readonly clock = new FakeClock()
  readonly lines: string[] = []
  /** The users whose sends may bypass the gate. */
  readonly granted: string[] = []
  address = '10.1.2.3'
  readonly gate: AclFileGate

  constructor(text: string) {
    write(places.file, text)
    const newUser = superUser('new', 'new-key')
    this.gate = new AclFileGate({
      derived: new ReplicatedState().derived,
      settings: {
        authenticationEnabled: true,
        authorizationEnabled: true,
        authenticationWhitelist: [],
        authorizationWhitelist: [],
        firstUsers: [],
      },
      users: {
        get: (name) => (name === 'new' ? newUser : undefined),
        permissionsOf: () => new Permissions({ policies: [] }),
      },
      world: { clusterName: 'C', topicAt: () => 'T' },
      clock: this.clock,
      connections: { addressOf: () => `${this.address}:5000` },
      grants: {
        onAdmitted: ({ username }) => this.granted.push(username),
        withdraw: () => this.granted.splice(0),
      },
      log: (line) => this.lines.push(line),
      places,
    })
  }

  /** The rejection; undefined when the request is admitted. */
  ask(code: number, ext: Record<string, string>, credentials?: Credentials): string | undefined {
    const request = signed({ code, ext, body: Buffer.alloc(0), version: 395 }, credentials)
    const ticket = { connectionId: 1, opaque: 1, oneWay: false, code, ignoresFailure: false }
    const asked = { ...request, ticket, language: 'JAVA' } as unknown as BrokerRequest
    try {
      this.gate.admit(asked, { ...asked, flag: 0 } as unknown as RemotingCommand)
      return undefined
    } catch (error) {
      return `${(error as { code?: number }).code} ${(error as Error).message}`
    }
  }

  send(topic: string, credentials?: Credentials): string | undefined {
    return this.ask(RequestCode.SEND_MESSAGE_V2, { a: 'P', b: topic }, credentials)
  }
}

const EXCEPTION = '1 org.apache.rocketmq.acl.common.AclException'

test('a rejected consumer is reported until it has the permission, or stops', () => {
  const file = (perm) =>
    `accounts:\n${account('shop', 'defaultGroupPerm: SUB', `topicPerms: [orders=${perm}]`)}`
  const world = new World(file('PUB'))
  const pull = (credentials) =>
    world.ask(RequestCode.PULL_MESSAGE, { consumerGroup: 'G', topic: 'orders' }, credentials)
  const recent = () => world.gate.deniedClients.recent(() => true)
  pull(secretOf('shop'))
  const [{ actions, ...rejected }] = recent()
  assert.deepEqual(rejected, { group: 'G', user: 'shop', resource: 'Topic:orders', isInFile: true })
  assert.ok(actions.includes('Pub'))
  write(places.file, file('DENY'))
  world.gate.duty(world.gate.nextMs)
  assert.equal(recent()[0].obstacle.decision, 'Deny')
  write(places.file, file('PUB|SUB'))
  world.gate.duty(world.gate.nextMs)
  assert.deepEqual(recent(), [])
  pull({ accessKey: 'shop', secretKey: 'wrong' })
  assert.deepEqual(recent(), [{ group: 'G', user: 'shop' }])
  world.clock.advance(120_000)
  assert.deepEqual(recent(), [])
})

test("a signed request has its account's permissions, and others get the reason", () => {
  const shop = account('shop', 'topicPerms: [orders=PUB]')
  const world = new World(`accounts:\n${shop}${account('boss', 'admin: true')}`)
  assert.equal(world.send('orders', secretOf('shop')), undefined)
  assert.equal(world.send('orders'), `${EXCEPTION}: No accessKey is configured`)
  assert.equal(world.send('orders', secretOf('thief')), `${EXCEPTION}: No acl config for thief`)
  const wrong = { accessKey: 'shop', secretKey: 'wrong' }
  const failed = `${EXCEPTION}: Check signature failed for accessKey=shop`
  assert.equal(world.send('orders', wrong), failed)
  const denied = `${EXCEPTION}: No default permission for topic:salaries`
  assert.equal(world.send('salaries', secretOf('shop')), denied)
  assert.equal(world.send('salaries', secretOf('boss')), undefined)
  assert.equal(world.send('salaries', secretOf('new')), undefined)
  assert.match(world.send('salaries', { ...secretOf('new'), secretKey: 'x' }) ?? '', /^16 /)
  assert.equal(world.gate.rejections, 5)
  assert.deepEqual(world.granted, ['shop', 'boss', 'new'])
  assert.doesNotMatch(world.lines.join('\n'), /-key/)
})

test('whitelisted addresses need no signature, except to change users', () => {
  const lines = ['whiteRemoteAddress: 10.9.9.9']
  const world = new World(
    `globalWhiteRemoteAddresses: [10.1.2.*]\naccounts:\n${account('shop', ...lines)}`,
  )
  assert.equal(world.send('any'), undefined)
  assert.deepEqual(world.granted, [])
  const createUser = [RequestCode.AUTH_CREATE_USER, { username: 'x' }] as const
  assert.match(world.ask(...createUser) ?? '', /No accessKey is configured/)
  assert.match(world.ask(...createUser, secretOf('shop')) ?? '', /Need admin permission/)
  world.address = '10.9.9.9'
  assert.equal(world.send('any', { accessKey: 'shop', secretKey: 'wrong' }), undefined)
  assert.match(world.send('any') ?? '', /No accessKey is configured/)
})

test('files are read again when they change, and broken ones are not used', () => {
  const world = new World(`accounts:\n${account('shop', 'defaultTopicPerm: PUB')}`)
  const digest = world.gate.filesDigest
  const look = (): void => {
    world.clock.advance(5_000)
    world.gate.duty(world.clock.monotonicMs())
  }
  write(places.file, `accounts:\n${account('shop', 'defaultTopicPerm: [')}`)
  look()
  assert.match(world.lines.at(-1) ?? '', /keeping the previous rules.*plain_acl.yml:5: /s)
  assert.equal(world.send('T', secretOf('shop')), undefined)
  assert.equal(world.gate.filesDigest, digest)
  write(places.file, `accounts:\n${account('shop')}`)
  const more = join(places.directory, 'more.yml')
  const repeated = account('shop', 'defaultTopicPerm: PUB')
  write(more, `accounts:\n${account('late', 'defaultTopicPerm: PUB')}`)
  look()
  assert.deepEqual(world.granted, [])
  assert.match(world.send('T', secretOf('shop')) ?? '', /No default permission/)
  assert.equal(world.send('T', secretOf('late')), undefined)
  assert.notEqual(world.gate.filesDigest, digest)
  write(more, `accounts:\n${repeated}`)
  look()
  assert.match(world.lines.at(-1) ?? '', /plain_acl.yml:2: shop is already defined at .*more.yml:2/)
  assert.equal(world.send('T', secretOf('shop')), undefined)
  assert.match(world.send('T', secretOf('late')) ?? '', /No acl config for late/)
})

test('what a request reaches indirectly is checked against the account, too', () => {
  const { gate } = new World(`accounts:\n${account('depot', 'topicPerms: [T=PUB]')}`)
  const caller = { username: 'depot', isSuper: false, host: '10.1.2.3' }
  const ticket = { connectionId: 1, opaque: 1, oneWay: false, code: 310 }
  const pub = (name: string) => ({ type: 'Topic', name, actions: ['Pub'] }) as const
  gate.demand({ code: 310, ticket, caller }, pub('T'))
  assert.throws(() => gate.demand({ code: 310, ticket, caller }, pub('U')), /topic:U/)
  assert.deepEqual(
    [caller, { ...caller, username: 'removed' }].flatMap((who) =>
      ['T', 'U'].map((topic) => gate.allows(who, 37, pub(topic))),
    ),
    [true, false, false, false],
  )
})
