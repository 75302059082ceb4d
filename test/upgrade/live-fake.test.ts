/**
 * Live migrations of a fake Apache master, with real replicas and the real command. SEED=n repeats
 * a run with kills.
 */
import assert from 'node:assert/strict'
import { readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { randomBetween, seededRandom } from '@ringledger/base'
import { encodeHost, RequestCode } from '@ringledger/protocol'
import { eventually } from '../harness/eventually.ts'
import { mqadmin } from '../harness/mqadmin.ts'
import { ask } from '../harness/name-server.ts'
import { BrokerReader } from './broker-reader.ts'
import { bodiesAt } from './live/aftermath.ts'
import type { FakeGroup } from './live/fake-group.ts'
import { EXPIRED } from './live/provision.ts'
import { PHASES, Scene, VICTIMS } from './live/scene.ts'

const MEBIBYTE = 1024 * 1024
const OPTIONS = {
  ...({ source: 'fake', version: '5.5.0', slaves: 0 } as const),
  ...{ logBytes: 2 * MEBIBYTE, fileBytes: MEBIBYTE, refreshMs: 250, isPatient: true },
}
const APACHES = { flushDiskType: 'ASYNC_FLUSH', cleanFileForciblyEnable: 'true' }
const BLOCKING = { enableLmq: 'true', enableControllerMode: 'true' }
const SEED = Number(process.env.SEED ?? Math.floor(Math.random() * 1e9))

function removeMigrationPort({ cluster }: Scene, id: string): void {
  const path = join(cluster.directory, `${id}.conf`)
  writeFileSync(path, readFileSync(path, 'utf8').replace(/^migrationPort=.*\n/m, ''))
}

/** Of the keys of `APACHES`, in a file or in a broker's report. */
const valuesIn = (text) =>
  Object.keys(APACHES).map((key) => new RegExp(`^${key}=(.*)`, 'm').exec(text)?.[1])
const valuesInFile = ({ cluster }, id) =>
  valuesIn(readFileSync(join(cluster.directory, `${id}.conf`), 'utf8'))

const stopFor = (problem) => new RegExp(`STOP {2}\\w+(, \\w+)*: ${problem}`)

async function passesDryRun(scene: Scene): Promise<void> {
  const dry = await scene.migrate('--dry-run')
  assert.equal(dry.code, 0, dry.output)
  assert.match(dry.output, /^Duration +about/m)
  assert.match(dry.output, /^note {2}n0, n1, n2: the migration sets flushDiskType=SYNC_FLUSH/m)
  assert.deepEqual(valuesInFile(scene, 'n0'), Object.values(APACHES))
  assert.equal((await scene.status('n0')).phase, 'empty')
}

test('a migration that must not switch leaves the old master as it was', async (context) => {
  await Scene.play({ ...OPTIONS, settings: APACHES }, async (scene) => {
    const { cluster } = scene
    const old = scene.old as FakeGroup
    const { master } = old
    const ownSettings = { ...master.settings }

    await context.test('a dry run names what blocks, and changes nothing', async () => {
      Object.assign(master.settings, { messageDelayLevel: '1h', ...BLOCKING })
      master.firstEpochPosition = master.maxPosition
      const { code, output } = await scene.migrate()
      assert.equal(code, 1)
      assert.match(output, stopFor('messageDelayLevel is 1h on the master'))
      assert.match(output, stopFor('enableLmq=true: .* use the offline migration'))
      assert.match(output, stopFor('the master still has messages from before controller mode'))
      for (const key of Object.keys(BLOCKING)) delete master.settings[key]
      Object.assign(master.settings, ownSettings)
      await passesDryRun(scene)
      assert.deepEqual(master.settings, ownSettings)
    })

    await context.test('a hold that lasts too long is reverted', async () => {
      const reverting = Promise.withResolvers<void>()
      old.onFence = () => reverting.promise
      const command = scene.migrate('--hold-limit', '300', '--headroom', '200', '--keep-flush')
      const hasGivenUp = async () =>
        cluster.logs().includes('held for 300 ms without a seal') || undefined
      await eventually(hasGivenUp, { what: 'the end of the hold' })
      reverting.resolve()
      const { code, output } = await command
      assert.equal(code, 1)
      assert.match(output, /reverted, because requests were held for 300 ms/)
      assert.match(output, /flushDiskType=ASYNC_FLUSH is kept/)
      assert.deepEqual(valuesInFile(scene, 'n0'), ['ASYNC_FLUSH', 'false'])
      assert.deepEqual(master.settings, ownSettings)
    })

    await context.test('a producer with a fixed address prevents the switch', async () => {
      const fixed = encodeHost('127.0.0.9', 99)
      const sends = setInterval(() => master.append('Plain', 0, Buffer.from('fixed'), fixed), 20)
      const { code, output } = await scene.migrate().finally(() => clearInterval(sends))
      assert.equal(code, 1)
      assert.match(output, /the client 127\.0\.0\.9:99 still sends to the old master/)
    })

    await context.test('the operator aborts', async () => {
      const command = scene.migrate('--wait', '600')
      const isWaiting = async () => (await scene.whenIn('moving')).remainingMs > 60_000 || undefined
      await eventually(isWaiting, { what: 'the wait for the clients' })
      const { code, output } = await scene.migrate('--abort')
      assert.equal(code, 0, output)
      assert.equal((await command).code, 1)
      assert.deepEqual(master.settings, ownSettings)
    })

    await context.test(
      'a store with an unsealed copy does not start without migrationPort',
      async () => {
        const path = join(cluster.directory, 'n2.conf')
        const config = readFileSync(path)
        await cluster.kill('n2', 'SIGTERM')
        removeMigrationPort(scene, 'n2')
        await assert.rejects(cluster.boot('n2'), /holds an unfinished live migration/)
        writeFileSync(path, config)
        await scene.crashReplica('n2')
      },
    )
  })
})

test('a migrated broker group has everything, and its stores are ordinary ones', async () => {
  await Scene.play({ ...OPTIONS, settings: APACHES }, async (scene) => {
    const { cluster } = scene
    await scene.migrateFully(undefined, '--headroom', '4')
    for (const id of cluster.ids) {
      const { body } = await ask(cluster.addressOf(id), { code: RequestCode.GET_BROKER_CONFIG })
      const safe = ['SYNC_FLUSH', 'false']
      assert.deepEqual([valuesInFile(scene, id), valuesIn(body.toString())], [safe, safe])
    }
    const [{ failed, lost, duplicated, reordered } = {}] = await scene.finish()
    assert.deepEqual([failed, lost, duplicated, reordered], [0, 0, 0, 0])
    const leader = cluster.addressOf(await cluster.leader())
    const reader = await BrokerReader.connect(leader)
    const { topic, group, messages, consumed } = EXPIRED
    assert.equal((await reader.send(topic, 0, 'next', 'next')).queueOffset, messages)
    assert.equal(await reader.consumerOffset(topic, group, 0), consumed)
    reader.close()
    const bodies = await bodiesAt(leader)
    const [offset, ...words] = bodies[0]?.split(' ') ?? []
    const { body } = await ask(leader, { code: RequestCode.VIEW_MESSAGE_BY_ID, ext: { offset } })
    assert.ok(body.includes(words.join(' ')))

    for (const id of cluster.ids) {
      await cluster.kill(id, 'SIGTERM')
      removeMigrationPort(scene, id)
    }
    rmSync(cluster.storeOf('n2'), { recursive: true })
    await Promise.all(cluster.ids.map((id) => cluster.boot(id)))
    for (const id of cluster.ids) {
      const hasAll = async () =>
        (await bodiesAt(cluster.addressOf(id))).join() === bodies.join() || undefined
      await eventually(hasAll, { what: `all messages at ${id}` })
      assert.doesNotMatch(cluster.logOf(id), /store\.messages_missing/)
    }

    await cluster.kill('n0', 'SIGTERM')
    const plain = join(cluster.directory, 'plain')
    await mqadmin([
      'upgrade',
      'rollback',
      cluster.storeOf('n0'),
      '--to',
      plain,
      '--config',
      join(cluster.directory, 'n0.conf'),
    ])
    assert.match(await mqadmin(['upgrade', 'check', plain]), /No problems were found/)
  })
})

test(`nothing acknowledged is lost by kill -9 during the switch, and at a random time (SEED=${SEED})`, async () => {
  const random = seededRandom(SEED)
  const pick = <Item>(items: readonly Item[]): Item =>
    items[randomBetween(random, 0, items.length)] as Item
  for (const phase of ['switching', pick(PHASES)] as const) {
    const version = pick(['5.5.0', '4.9.4'] as const)
    await Scene.play({ ...OPTIONS, version }, async (scene) => {
      await scene.migrateFully({ victim: pick(VICTIMS), phase })
      const [{ acknowledged = 0, lost, reordered } = {}] = await scene.finish()
      assert.ok(acknowledged > 0)
      assert.deepEqual({ lost, reordered }, { lost: 0, reordered: 0 })
    })
  }
})
