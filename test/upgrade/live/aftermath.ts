/** What must hold in the later life of a broker group that was migrated live. */
import assert from 'node:assert/strict'
import { readdirSync, utimesSync } from 'node:fs'
import { join } from 'node:path'
import { type Credentials, RequestCode, signed } from '@ringledger/protocol'
import { eventually } from '../../harness/eventually.ts'
import { mqadmin } from '../../harness/mqadmin.ts'
import { ask } from '../../harness/name-server.ts'
import { readTopic } from '../../load/read-topic.ts'
import { ApacheBroker } from '../apache-broker.ts'
import { plainSettingsOf } from '../node-settings.ts'
import { ADMIN, APPLICATION, EXPIRED } from './provision.ts'
import type { Scene } from './scene.ts'

const QUEUE_IDS = ['0', '1', '2', '3']

/** The messages of the topic `Keyed`, with their physical offsets. */
export async function bodiesAt(address: string): Promise<string[]> {
  const bodies: string[] = []
  await readTopic(address, 'Keyed', ({ body, physicalOffset }) =>
    bodies.push(`${physicalOffset} ${body}`),
  )
  return bodies
}

/** Retention deletes the whole migrated log, and the leader fails. Offsets and permissions stay. */
export async function assertOutlivesLegacyLog(scene: Scene): Promise<void> {
  const { cluster } = scene
  const { hasUsers, hasExpired } = scene.options
  const askLeader = async (code: number, ext: Record<string, string>, as: Credentials = ADMIN) => {
    const request = signed({ code, ext }, hasUsers ? as : undefined)
    return await ask(cluster.addressOf(await scene.leader()), request)
  }
  const offsets = async (): Promise<number[]> => {
    const { topic, group: consumerGroup } = EXPIRED
    const responses = await Promise.all([
      ...QUEUE_IDS.map((queueId) =>
        askLeader(RequestCode.GET_MAX_OFFSET, { topic: 'Keyed', queueId }),
      ),
      ...(hasExpired ? [RequestCode.GET_MAX_OFFSET, RequestCode.QUERY_CONSUMER_OFFSET] : []).map(
        (code) => askLeader(code, { topic, consumerGroup, queueId: '0' }),
      ),
    ])
    return responses.map(({ ext }) => Number(ext.offset))
  }
  const before = await offsets()
  if (hasExpired) assert.deepEqual(before.slice(-2), [EXPIRED.messages, EXPIRED.consumed])
  await Promise.all(cluster.ids.map((id) => expireLegacyLog(scene, id)))
  await scene.failOver()
  assert.deepEqual(await eventually(offsets, { what: 'the offsets' }), before)
  if (!hasUsers) return
  await askLeader(RequestCode.GET_MAX_OFFSET, { topic: 'Keyed', queueId: '0' }, APPLICATION)
  await assert.rejects(askLeader(RequestCode.AUTH_LIST_USER, {}, APPLICATION), /code 16/)
}

async function expireLegacyLog({ cluster, options }: Scene, id: string): Promise<void> {
  const directory = join(cluster.storeOf(id), 'commitlog')
  const user = options.hasUsers ? ADMIN : undefined
  // One consumer group has never finished the old log.
  const body = Buffer.from('deleteUnconsumedEnable=true')
  await ask(cluster.addressOf(id), signed({ code: RequestCode.UPDATE_BROKER_CONFIG, body }, user))
  const request = { code: RequestCode.DELETE_EXPIRED_COMMITLOG }
  const isDeleted = async (): Promise<true | undefined> => {
    const names = readdirSync(directory)
    for (const name of names) utimesSync(join(directory, name), 1, 1)
    await ask(cluster.addressOf(id), signed(request, user))
    return names.length === 0 || undefined
  }
  await eventually(isDeleted, { what: `the deletion of the old log of ${id}`, pauseMs: 500 })
}

/** Apache's broker serves the same messages from the store that `upgrade rollback` writes. */
export async function assertRollsBack(scene: Scene): Promise<void> {
  const { cluster } = scene
  const id = await scene.leader()
  const bodies = await bodiesAt(cluster.addressOf(id))
  await Promise.all(cluster.ids.map((one) => cluster.kill(one, 'SIGTERM')))
  const plain = join(cluster.directory, 'plain')
  const config = join(cluster.directory, `${id}.conf`)
  const options = ['--to', plain, '--config', config, '--drop-timers']
  await mqadmin(['upgrade', 'rollback', cluster.storeOf(id), ...options])
  const broker = await ApacheBroker.start({
    version: scene.options.version,
    directory: join(cluster.directory, 'rolled-back'),
    settings: plainSettingsOf(cluster, id, plain),
  })
  const withoutOffsets = (all: string[]): string[] => all.map((one) => one.replace(/^\d+ /, ''))
  const served = await bodiesAt(broker.address).finally(() => broker.end('SIGKILL'))
  assert.deepEqual(withoutOffsets(served), withoutOffsets(bodies))
}
