/**
 * A primary site of one replica, n0, and its standby site, n1, with users. Follows the advice of
 * `doctor` for a lost site, and for the findings `fenced` and `splitBrain`.
 */
import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { useCluster } from '../harness/cluster.ts'
import { eventually } from '../harness/eventually.ts'
import { runMqadmin, signedBy } from '../harness/mqadmin.ts'
import { routeOf, runtimeInfo } from '../harness/name-server.ts'
import { Advice } from '../sim/remedies/advice.ts'

const ADMIN = { accessKey: 'admin', secretKey: 'secret' }
const ACCESS = {
  authenticationEnabled: 'true',
  initAuthenticationUser: JSON.stringify({ username: 'admin', password: ADMIN.secretKey }),
  innerClientAuthenticationCredentials: JSON.stringify({ accessKey: 'node', secretKey: 'inner' }),
}
const cluster = useCluster({
  nodes: 1,
  joining: 1,
  settings: { ...ACCESS, siteName: 'east', maxHashSlotNum: '500', maxIndexNum: '2000' },
  nameServerSettings: ACCESS,
})

const run = (...argv) =>
  runMqadmin(argv, { ...signedBy(ADMIN), NAMESRV_ADDR: cluster().nameServer })
const pathOf = (name) => join(cluster().directory, name)
const store = (command, id, ...more) => ['store', command, '-c', pathOf(`${id}.conf`), ...more]
const send = (body) => mqadmin('sendMessage', '-t', 'T', '-p', body)
const route = async () => Object.values(await routeOf(cluster().nameServer, 'T', cluster().name))
const until = (what, holds) => eventually(async () => (await holds()) || undefined, { what })
/** For a replica that is killed before it serves. */
const launch = (id) =>
  void cluster()
    .boot(id)
    .catch(() => {})

async function mqadmin(...argv) {
  const { code, stdout, stderr } = await run(...argv)
  assert.equal(code, 0, stdout + stderr)
  return stdout
}

/** The disk of the test's host may be nearly full. */
async function findings() {
  return JSON.parse((await run('doctor', '--json')).stdout).filter(({ kind }) => kind !== 'diskUse')
}

function onlyAdvice(kind, pattern) {
  return until(`the finding ${kind}`, async () => {
    const found = await findings()
    assert.deepEqual(
      found.map((one) => one.kind),
      [kind],
      JSON.stringify(found),
    )
    assert.match(found[0].problem, pattern)
    return new Advice(kind, found[0].problem, found[0].advice)
  })
}

async function addStandby(id) {
  const started = cluster().boot(id)
  await mqadmin('addMember', '-i', id, '-m', cluster().peerAddressOf(id), '--learner')
  await started
  const nowMs = Date.now()
  await until(`a complete log on ${id}`, async () => {
    return (
      Number((await runtimeInfo(cluster().addressOf(id), ADMIN)).standbyCompleteUntilMs) > nowMs
    )
  })
}

/** Resolves when the replica logs its fence after `cause`. */
async function fencedBy(id, cause) {
  const count = () => cluster().logOf(id).split(`${id} is fenced`).length
  const before = count()
  await cause()
  await until(`the fence of ${id}`, () => count() > before)
  await assert.rejects(runtimeInfo(cluster().addressOf(id), ADMIN), /ECONNREFUSED/)
}

test('a superseded site is fenced, exported and reused; any other is a split brain', async () => {
  await promote()
  await reuseOldSite()
  await restoreBesideOriginal()
})

async function promote() {
  const config = readFileSync(pathOf('n1.conf'), 'utf8')
  writeFileSync(
    pathOf('n1.conf'),
    config.replace('siteName=east', 'siteName=west').replace(/n0-[^;]+;/, ''),
  )
  await cluster().createTopic('T', 1, ADMIN)
  await send('replicated')
  await addStandby('n1')
  assert.deepEqual(await route(), [cluster().addressOf('n0')])
  await cluster().kill('n1', 'SIGKILL')
  await send('lost')
  await cluster().kill('n0', 'SIGKILL')
  launch('n1')
  const advice = await onlyAdvice('noLeader', /only its standby site west responds/)
  await mqadmin(...advice.command('site promote'), '--yes')
  await cluster().leads('n1')
}

async function reuseOldSite() {
  // Without a name server, it learns of its successor at HELLO.
  const config = readFileSync(pathOf('n0.conf'), 'utf8')
  writeFileSync(
    pathOf('n0.conf'),
    config.replace(/^namesrvAddr=.*$/m, `namesrvAddr=${cluster().groupAddress}`),
  )
  await fencedBy('n0', () => launch('n0'))
  await cluster().kill('n0', 'SIGTERM')
  writeFileSync(pathOf('n0.conf'), config)
  await fencedBy('n0', () => launch('n0'))
  const advice = await onlyAdvice('fenced', /n0 .* is fenced/)
  const choices = { 'broker.conf': pathOf('n0.conf'), file: pathOf('lost.jsonl') }
  await mqadmin(...advice.command('export-fenced', choices))
  assert.equal(JSON.parse(readFileSync(choices.file, 'utf8')).body, 'lost')
  await cluster().kill('n0', 'SIGKILL')
  assert.match((await run(...store('make-standby', 'n1', '--yes'))).stderr, /no fenced store/)
  const empty = advice.command('make-standby', choices)
  assert.match((await run(...empty)).stderr, /It has 1 message .*nothing was changed/s)
  await mqadmin(...empty, '--yes')
  await addStandby('n0')
  assert.deepEqual(await route(), [cluster().addressOf('n1')])
  const [, row] = JSON.parse(await mqadmin('clusterList', '--missing', '--json'))
  assert.deepEqual([row.siteName, row.standby, typeof row.behindMs], ['east', true, 'number'])
}

async function restoreBesideOriginal() {
  await cluster().kill('n0', 'SIGKILL')
  await mqadmin('removeMember', '-i', 'n0')
  await mqadmin(...store('backup', 'n1', '--to', pathOf('backup')))
  const restore = store(
    'restore',
    'n0',
    '--from',
    pathOf('backup'),
    '--as',
    'new-group',
    '--replace',
  )
  await mqadmin(...restore)
  await cluster().boot('n0')
  const advice = await onlyAdvice('splitBrain', /n\d .* and a leader; n\d .* and a leader/)
  advice.says(/^stop all replicas of one side/)
  await cluster().kill('n0', 'SIGKILL')
  assert.ok((await findings()).every(({ kind }) => kind !== 'splitBrain'))

  await mqadmin(...restore, '--supersede')
  await fencedBy('n1', () => cluster().boot('n0'))
  assert.deepEqual(await route(), [cluster().addressOf('n0')])
  await send('new')
  const messages = JSON.parse(await mqadmin('consumeMessage', '-t', 'T', '--json'))
  assert.deepEqual(
    messages.map(({ body }) => body),
    ['replicated', 'new'],
  )
}
