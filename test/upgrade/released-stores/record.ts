/**
 * Records the sample of a release with that release's broker:
 *
 *     node test/upgrade/released-stores/record.ts COMMIT
 *
 * The store has three parts: one that retention has deleted, one before a clean stop, which is in
 * the derived files, and one before a kill, which has to be recovered from the log.
 */
import { execFileSync, spawnSync } from 'node:child_process'
import { mkdirSync, mkdtempDisposableSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { RequestCode } from '@ringledger/protocol'
import { Cluster, STEADY_LEADER } from '../../harness/cluster.ts'
import { eventually } from '../../harness/eventually.ts'
import { mqadminAt } from '../../harness/mqadmin.ts'
import { runtimeInfo } from '../../harness/name-server.ts'
import { releasedCheckout } from '../../harness/released.ts'
import { ROOT } from '../../support/run-command.ts'
import { ADMIN, bucketSettings, formatManifest, SAMPLES, servedAt } from './sample.ts'
import { type Features, FIRST_RELEASES, Scenario } from './scenario.ts'
import { Session } from './session.ts'

const ID = 'n0'
const SMALL_FILES = {
  mappedFileSizeCommitLog: '131072',
  mappedFileSizeConsumeQueue: '200',
  maxHashSlotNum: '50',
  maxIndexNum: '100',
  maxMessageSize: '16384',
}
const USERS = {
  authenticationEnabled: 'true',
  authorizationEnabled: 'true',
  initAuthenticationUser: JSON.stringify({ username: ADMIN.accessKey, password: ADMIN.secretKey }),
  innerClientAuthenticationCredentials: JSON.stringify(ADMIN),
}
const EAGER_RETENTION = {
  fileReservedTime: '0',
  cleanFileForciblyEnable: 'true',
  deleteWhen: Array.from({ length: 24 }, (_, hour) => `${hour}`.padStart(2, '0')).join(';'),
  cleanResourceInterval: '200',
}

function featuresOf(commit: string): Features {
  const isSince = (first: string): boolean => {
    return (
      spawnSync('git', ['merge-base', '--is-ancestor', first, commit], { cwd: ROOT }).status === 0
    )
  }
  return Object.fromEntries(
    Object.entries(FIRST_RELEASES).map(([name, first]) => [name, isSince(first)]),
  )
}

async function fillUntilTrimmed(session: Session): Promise<void> {
  for (let at = 0; at < 40; at++) await session.send('Filler', `filler-${at} `.padEnd(15_000, '.'))
  const isTrimmed = async () => {
    // Some releases delete files only after a further commit.
    await session.send('Filler', 'filler')
    const ext = { topic: 'Filler', queueId: '0' }
    const first = await session.ask({ code: RequestCode.GET_MIN_OFFSET, ext })
    return Number(first.ext.offset) > 0 || undefined
  }
  await eventually(isTrimmed, { what: 'retention', pauseMs: 1_000 })
}

/** A roster is written only for followers. The visit also leaves a stored membership. */
async function writeRoster(cluster: Cluster, session: Session): Promise<void> {
  const place = ['-i', 'n1', '-m', cluster.peerAddressOf('n1')]
  await Promise.all([cluster.boot('n1'), mqadminAt(cluster, ['addMember', ...place], ADMIN)])
  await session.subscribe('Shop', 'Orders')
  const segments = join(cluster.storeOf(ID), `dledger-${ID}`, 'data')
  const hasRoster = (name: string) => readFileSync(join(segments, name)).includes('"roster"')
  await eventually(async () => readdirSync(segments).find(hasRoster), { what: 'a roster' })
  await mqadminAt(cluster, ['removeMember', '-i', 'n1'], ADMIN)
  await cluster.kill('n1', 'SIGKILL')
}

async function awaitBackup(address: string): Promise<void> {
  const sinceMs = performance.now()
  const isCurrent = async () => {
    const elapsedMs = performance.now() - sinceMs
    return Number((await runtimeInfo(address, ADMIN)).backupAgeMs) < elapsedMs || undefined
  }
  await eventually(isCurrent, { what: 'a current backup' })
}

async function write(cluster: Cluster, has: Features) {
  const address = cluster.addressOf(ID)
  const scenario = new Scenario(has)
  const restart = async (): Promise<void> => {
    await cluster.kill(ID, 'SIGTERM')
    const path = join(cluster.directory, `${ID}.conf`)
    writeFileSync(path, readFileSync(path, 'utf8').replace('fileReservedTime=0\n', ''))
    await cluster.restart(ID)
    // The name server may still have the registration of the previous process.
    const open = async () => {
      scenario.session = await Session.open(address, ADMIN)
      return await scenario.session.send('Filler', 'restarted')
    }
    await eventually(open, { what: 'a send after the restart' })
  }
  scenario.session = await Session.open(address, ADMIN)
  await scenario.writeOldPart()
  await fillUntilTrimmed(scenario.session)
  await restart()
  await scenario.writePart('stopped')
  await scenario.commitOffsets()
  await restart()
  if (has.rosters) await writeRoster(cluster, scenario.session)
  await scenario.writePart('killed')
  const served = await servedAt(address, has.users)
  if (has.bucket) await awaitBackup(address)
  await cluster.kill(ID, 'SIGKILL')
  return { served, expected: scenario.expected }
}

async function record(commit: string): Promise<void> {
  const checkout = releasedCheckout(commit)
  const has = featuresOf(commit)
  using sample = mkdtempDisposableSync(join(tmpdir(), 'sample-'))
  if (has.bucket) mkdirSync(join(sample.path, 'bucket'))
  const settings = { ...SMALL_FILES, ...(has.users && USERS) }
  const bucket = has.bucket && { ...bucketSettings(sample.path), backupIntervalMs: '500' }
  const cluster = await Cluster.start({
    nodes: 1,
    joining: 1,
    checkout: () => checkout,
    settings: { ...settings, ...STEADY_LEADER, ...EAGER_RETENTION, ...bucket },
  })
  try {
    const manifest = { ...(await write(cluster, has)), settings, recordedAtMs: Date.now() }
    writeFileSync(join(sample.path, 'manifest.json'), formatManifest(manifest))
    // The lock names a process of this host, and the ballast is never read.
    const left = ['--exclude=ringledger-lock*', '--exclude=ringledger-ballast']
    const anonymous = ['--owner=0', '--group=0', '--numeric-owner']
    const content = ['-C', sample.path, '.', '-C', cluster.directory, ID]
    const archive = join(SAMPLES, `${commit}.tar.gz`)
    execFileSync('tar', ['czSf', archive, ...left, ...anonymous, ...content])
  } catch (error) {
    process.stderr.write(cluster.logs())
    throw error
  } finally {
    await cluster.stop()
  }
}

if (process.argv.length !== 3) throw new Error('usage: record.ts COMMIT')
await record(process.argv[2])
