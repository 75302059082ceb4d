/** Claims of succession and fences, on fake disks. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { defaultValues, NO_IDENTITY, seededRandom } from '@ringledger/base'
import { FakeDisk, forceNewGroup, openStore, readIdentity } from '@ringledger/io'
import { AccessSchema, accessOf } from '../../../settings/src/access-keys.ts'
import { ledgerSettingsOf } from '../settings/ledger-settings.ts'
import { testSettings } from '../settings/settings-fake.ts'
import { Fence, supersedeWith } from './succession.ts'

const accessWith = (secretKey) => ({
  access: { innerCredentials: { accessKey: 'node', secretKey } },
})
const settings = {
  ...testSettings({ mappedFileSizeCommitLog: 65_536, maxMessageSize: 1_024 }),
  ...accessWith('right'),
  dLegerSelfId: 'n0',
  storePathRootDir: '/store',
  storePathDLedgerCommitLog: '/store/dledger-n0/data',
}
const config = ledgerSettingsOf(settings).store

function storeOf(groupId: string, disk = new FakeDisk(seededRandom(1))): FakeDisk {
  const { store, recovered } = openStore(config, disk)
  store.saveIdentity({
    ...NO_IDENTITY,
    ...recovered.identity,
    groupId,
    groupCommitted: groupId !== '',
  })
  store.closeClean()
  return disk
}

function claimsOf(disk: FakeDisk, credentials = settings) {
  forceNewGroup(config, undefined, disk, supersedeWith(credentials))
  return readIdentity(config, disk).supersedes
}

test('only a claim on its group id with its credentials fences a store, until it is forced', () => {
  const disk = storeOf('old')
  const events = []
  const open = () =>
    new Fence({
      settings,
      disk,
      log: (level) => events.push(level),
      onFenced: () => events.push('fenced'),
    })
  const fence = open()
  fence.onClaim(claimsOf(storeOf('other'))[0])
  for (const wrong of [{}, accessWith('wrong')]) fence.onClaim(claimsOf(storeOf('old'), wrong)[0])
  assert.deepEqual([events, open().succession], [['error'], undefined])
  const [claim] = claimsOf(storeOf('old'))
  fence.onClaim(claim)
  fence.onClaim(claim)
  assert.deepEqual([events, open().succession], [['error', 'fenced'], claim])
  forceNewGroup(config, undefined, disk)
  assert.equal(open().succession, undefined)
})

test('with any kind of authentication, only a proof fences', () => {
  const [[unproven], [proven]] = [{}, settings].map((own) => claimsOf(storeOf('old'), own))
  const fencedBy = (own) =>
    [unproven, proven].map((claim) => {
      const dependencies = { disk: storeOf('old'), log: () => {}, onFenced: () => {} }
      const fence = new Fence({
        ...dependencies,
        settings: { ...settings, access: undefined, ...own },
      })
      fence.onClaim(claim)
      return fence.succession !== undefined
    })
  const withKeys = (keys) => accessOf({ ...defaultValues(new AccessSchema()), ...keys })
  assert.deepEqual(fencedBy({}), [true, true])
  for (const withoutSecret of [
    withKeys({ aclEnable: true }),
    withKeys({ initAuthenticationUser: '{"username":"admin","password":"right"}' }),
    { tls: { server: { clientCertificate: 'require' } } },
  ]) {
    assert.deepEqual(fencedBy(withoutSecret), [false, false])
  }
  const duringChange = withKeys({
    innerClientAuthenticationCredentials: '{"accessKey":"node2","secretKey":"new"}',
    innerClientAlternateCredentials: '{"accessKey":"node","secretKey":"right"}',
  })
  assert.deepEqual(fencedBy(duringChange), [false, true])
})

test('a successor keeps the claims of its predecessors, and a clone has none', () => {
  const disk = storeOf('first')
  const force = () => claimsOf(disk, {}).map(({ groupId }) => groupId)
  assert.deepEqual([force(), force()], [['first'], ['first']])
  storeOf('second', disk)
  assert.deepEqual(force(), ['second', 'first'])
  forceNewGroup(config, undefined, disk)
  assert.throws(force, /no group id to supersede/)
})
