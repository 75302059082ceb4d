import assert from 'node:assert/strict'
import { test } from 'node:test'
import { rejectUnprotected, settingsOf } from './ledger-options.ts'
import { Servers } from './servers-fake.ts'

const OLD = 'the old secret of the test'
const NEW = 'the new secret of the test'

test('replicas on other hosts need a secret, TLS that verifies them, or consent', () => {
  const members = [
    { id: 'n0', host: 'localhost', port: 1 },
    { id: 'n1', host: 'other.invalid', port: 1 },
  ]
  const check = (options: object) => rejectUnprotected({ directory: 'any', members, ...options })
  for (const options of [{}, { tls: { mode: 'permissive' } }]) {
    assert.throws(() => check(options), {
      code: 'BAD_CONFIG',
      message: /other.invalid .* the same secret/,
    })
  }
  for (const options of [
    { secret: OLD },
    { tls: { mode: 'enforcing' } },
    { allowReplicasWithoutSecret: true },
    { members: members.slice(0, 1) },
  ])
    check(options)
  assert.throws(() => settingsOf({ directory: 'any', secret: '' }), /at least 16 characters/)
  assert.throws(() => settingsOf({ directory: 'any', alternateSecret: OLD }), /needs secret/)
})

test('a running Raft group gets a secret and changes it, and then rejects the old one and none', async (t) => {
  const servers = await Servers.prepare(t, 2)
  const ids = ['n0', 'n1']
  const common = {
    members: ids.map((id) => servers.member(id)),
    electionTimeoutMs: 300,
    segmentBytes: 2 ** 20,
  }
  await assert.rejects(
    servers.start('n0', { ...common, bindAddress: '0.0.0.0' }),
    /could pose as a replica/,
  )
  for (const id of ids) await servers.start(id, common)
  await (await servers.leader()).append(Buffer.from('private'))
  const restart = async (id: string, options: object): Promise<void> => {
    await servers.stop(id)
    await servers.start(id, { ...common, ...options })
  }
  for (const step of [
    { secret: OLD },
    { secret: OLD, alternateSecret: NEW },
    { secret: NEW, alternateSecret: OLD },
    { secret: NEW },
  ]) {
    for (const id of ids) {
      await restart(id, step)
      await servers.logged(id, /peer n\d connected/)
    }
  }
  await restart('n1', { secret: OLD })
  for (const id of ids) await servers.logged(id, /has another secret: set the same secret on all/)
  await restart('n1', {})
  await restart('n0', { secret: NEW })
  for (const id of ids) await servers.logged(id, /n1 does not prove the replicas' secret/)
})
