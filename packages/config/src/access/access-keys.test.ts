import assert from 'node:assert/strict'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { LedgerError, parseProperties } from '@ringledger/base'
import { type BrokerConfig, readBrokerConfig } from '../broker-config.ts'
import { loadNameServerConfig } from '../name-server-config.ts'

const environment = {
  variables: {},
  homeDirectory: '/home/op',
  hostName: 'host-1',
  address: '10.1.2.3',
  cores: 2,
  memoryBytes: 1_000,
}
const USER = 'initAuthenticationUser={"username":"rocketmq","password":"secret-1"}'
const INNER = 'innerClientAuthenticationCredentials={"accessKey":"rocketmq","secretKey":"secret-1"}'

function read(...lines: string[]): BrokerConfig {
  const source = { path: 'broker.conf', ...parseProperties(Buffer.from(lines.join('\n'))) }
  return readBrokerConfig(source, environment)
}

function problem(...lines: string[]): string {
  try {
    read(...lines)
  } catch (error) {
    assert.ok(error instanceof LedgerError && error.code === 'BAD_CONFIG', String(error))
    return error.message
  }
  return assert.fail('the configuration was taken')
}

test('alternate credentials need their own user, and a site with authentication needs a secret', () => {
  const alternate = 'innerClientAlternateCredentials={"accessKey":"rocketmq","secretKey":"other"}'
  assert.match(problem(INNER, alternate), /needs an accessKey of its own/)
  const warns = (...lines) => /can fence/.test(read('siteName=east', ...lines).warnings.join())
  assert.deepEqual([warns(), warns(USER), warns(USER, INNER)], [false, true, false])
})

test('the settings of a protected RocketMQ 5 broker are taken, and their secrets not shown', () => {
  const config = read(
    'authenticationEnabled=true',
    'authorizationEnabled=true',
    'authenticationWhitelist=28, 105',
    USER,
    INNER,
  )
  const { access } = config.settings
  const credentials = { accessKey: 'rocketmq', secretKey: 'secret-1' }
  assert.deepEqual(access, {
    authenticationEnabled: true,
    authorizationEnabled: true,
    authenticationWhitelist: [28, 105],
    authorizationWhitelist: [],
    firstUsers: [credentials, credentials],
    innerCredentials: credentials,
  })
  assert.equal(config.effective.get('initAuthenticationUser'), '******')
  const shown = JSON.stringify([[...config.effective], config.settings.configuration])
  assert.doesNotMatch(shown, /secret-1/)
  assert.equal(read('authenticationEnabled=false').settings.access, undefined)
})

test('authentication settings that would protect nothing prevent the start', () => {
  assert.match(problem('authorizationEnabled=true', USER), /conf:1: .*needs authentication/)
  assert.match(problem('authenticationEnabled=true'), /without a super user/)
  const half = problem('initAuthenticationUser={"username":"a","secret":"secret-2"}')
  assert.match(half, /initAuthenticationUser=\*{6}: must be \{"username":"…","password":"…"\}/)
  assert.doesNotMatch(half, /secret-2/)
  assert.match(problem('authenticationWhitelist=all'), /must be request codes/)
})

test('a name server takes the same users, but has no permissions to check', () => {
  const load = (settings: Record<string, string>) =>
    loadNameServerConfig(undefined, settings, environment)
  const [key = '', value = ''] = INNER.split(/=(.*)/s)
  const { options, effective } = load({ authenticationEnabled: 'true', [key]: value })
  assert.deepEqual(options.users, [{ accessKey: 'rocketmq', secretKey: 'secret-1' }])
  assert.doesNotMatch(JSON.stringify([[...effective], options.settings]), /secret-1/)
  assert.equal(load({ [key]: value }).options.users, undefined)
  assert.throws(() => load({ authenticationEnabled: 'true' }), /without a user/)
  assert.throws(() => load({ authorizationEnabled: 'true' }), /no access control here/)
})

test('a Raft broker whose clients authenticate does not start with an open replication port', () => {
  const raft = ['enableDLegerCommitLog=true', 'dLegerPeers=n0-127.0.0.1:40911', 'dLegerSelfId=n0']
  const secured = ['authenticationEnabled=true', USER]
  assert.match(
    problem(...raft, ...secured),
    /pose as a replica.*set the same innerClientAuthenticationCredentials/,
  )
  for (const line of [INNER, 'allowReplicasWithoutSecret=true']) read(...raft, ...secured, line)
  read('enableDLegerCommitLog=false', ...secured)
})

test('aclEnable=true needs files that can be used', (context) => {
  const home = mkdtempSync(join(tmpdir(), 'rocketmq-home-'))
  context.after(() => rmSync(home, { recursive: true }))
  const inner = INNER.replace('secret-1', 'inner')
  const asked = ['aclEnable=true', `rocketmqHome=${home}`, inner]
  assert.match(problem('aclEnable=true'), /conf:1: .*set rocketmqHome/)
  assert.match(problem(...asked), /conf:1: .*there is no .*conf\/plain_acl.yml/)
  const file = join(home, 'conf', 'plain_acl.yml')
  mkdirSync(join(home, 'conf'))
  writeFileSync(file, 'accounts:\n- accessKey: shop\n')
  assert.match(problem(...asked), /plain_acl.yml:2: an account needs accessKey and secretKey/)
  writeFileSync(file, 'accounts:\n- accessKey: shop\n  secretKey: secret-1\n')
  const { settings, effective } = read(...asked)
  assert.deepEqual(settings.aclFiles, { directory: join(home, 'conf', 'acl'), file })
  assert.equal(settings.access?.authenticationEnabled, true)
  assert.doesNotMatch(JSON.stringify([settings, [...effective]]), /secret-1/)
  assert.match(problem(...asked, 'authenticationEnabled=true', USER), /are mutually exclusive/)
  assert.equal(read('aclEnable=false').settings.aclFiles, undefined)
})
