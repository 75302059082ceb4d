/** migrate.md and then rollback.md, under the same applications. Apache's broker has no gRPC. */
import { join } from 'node:path'
import { test } from 'node:test'
import { mqadmin } from '../harness/mqadmin.ts'
import { brokerIds } from '../harness/name-server.ts'
import { missingTools } from '../support/external-tools.ts'
import { ApacheBroker } from '../upgrade/apache-broker.ts'
import { Scene } from '../upgrade/live/scene.ts'
import { Applications } from './applications.ts'

const MEBIBYTE = 1024 * 1024
const OPTIONS = {
  ...({ source: 'master-slave', version: '5.5.0', slaves: 0 } as const),
  ...{ logBytes: MEBIBYTE, fileBytes: MEBIBYTE, refreshMs: 1_000, isPatient: true },
}

async function rollBack(scene: Scene, master: string): Promise<ApacheBroker> {
  const { cluster } = scene
  const leader = await scene.leader()
  // The leader stops last, so that it stays the last leader.
  const followers = cluster.ids.filter((id) => id !== leader)
  await Promise.all(followers.map((id) => cluster.kill(id, 'SIGTERM')))
  await cluster.kill(leader, 'SIGTERM')
  const plain = join(cluster.directory, 'plain')
  const config = join(cluster.directory, 'old0', 'broker.conf')
  // The scene's own load has timer messages.
  const options = ['--to', plain, '--config', config, '--drop-timers']
  await mqadmin(['upgrade', 'rollback', cluster.storeOf(leader), ...options])
  const [brokerIP1, listenPort] = master.split(':')
  return await ApacheBroker.start({
    version: OPTIONS.version,
    // The command wrote its broker.conf there.
    directory: plain,
    keepsConfig: true,
    settings: { brokerIP1, listenPort },
  })
}

test('a live migration and its rollback lose nothing', {
  skip: missingTools('java', 'mvn'),
}, async () => {
  await Scene.play(OPTIONS, async (scene) => {
    const applications = new Applications(scene.cluster)
    let apache: ApacheBroker | undefined
    try {
      const master = (await brokerIds(scene.nameServer, scene.cluster.name)).get(0)
      await applications.start(master)
      await scene.migrateFully()
      await scene.old.stop()
      await applications.verify()
      apache = await rollBack(scene, master)
      await applications.verify()
    } finally {
      await Promise.all([applications.stop(), apache?.end('SIGKILL')])
    }
  })
})
