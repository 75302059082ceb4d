/** Does what doctor and the manual advise for a damaged bucket, on one replica and a directory. */
import assert from 'node:assert/strict'
import {
  cpSync,
  globSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  truncateSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { runAdmin } from '../../packages/mqadmin/src/cluster-fake.ts'
import { BROKER_NAME, CLUSTER_NAME, Cluster } from '../harness/cluster.ts'
import { eventually } from '../harness/eventually.ts'
import { runMqadmin, signedBy } from '../harness/mqadmin.ts'
import { pullRequest } from '../harness/pull-request.ts'
import { ADMIN, Operator, SETTINGS, until } from './operator.ts'
import { namesIn, QUEUE, sendRequest } from './shop.ts'

const FILLER = 'Filler'

class Site {
  readonly directory = mkdtempSync(join(tmpdir(), 'remedies-'))
  readonly prefix = join(this.directory, 'backups/mq')

  async start(context) {
    mkdirSync(join(this.directory, 'backups'))
    const settings = {
      ...SETTINGS,
      objectStoreEndpoint: `file://${this.directory}`,
      objectStoreBucket: 'backups',
      objectStorePrefix: 'mq',
      backupIntervalMs: '100',
      mappedFileSizeCommitLog: String(256 * 1024),
    }
    this.cluster = await Cluster.start({ nodes: 1, settings })
    context.after(async () => {
      if (!context.passed) process.stderr.write(this.cluster.logs())
      await this.cluster.stop()
      rmSync(this.directory, { recursive: true })
    })
    this.operator = new Operator(this.cluster)
    this.config = join(this.cluster.directory, 'n0.conf')
    await this.operator.createHistoryTopic(QUEUE.topic, 1)
    await this.cluster.createTopic(FILLER, 1, ADMIN)
    return this
  }

  /** Puts these messages into a pack, and pushes them out of the local log. */
  async pack(...names) {
    const filler = sendRequest('filler')
    const fillers = Array(5).fill({
      ...filler,
      ext: { ...filler.ext, b: FILLER },
      body: Buffer.alloc(60_000),
    })
    for (const request of [...names.map((name) => sendRequest(name)), ...fillers]) {
      assert.equal((await this.operator.ask(request)).code, 0)
    }
    await this.operator.trimLog()
  }

  async whileStopped(change) {
    await this.cluster.kill('n0', 'SIGTERM')
    await change()
    await this.cluster.restart('n0')
    await this.cluster.whole()
  }

  files(pattern) {
    return globSync(join(this.prefix, pattern)).sort()
  }

  admin(line) {
    return runAdmin(line.split(' '), { ...signedBy(ADMIN), NAMESRV_ADDR: this.cluster.nameServer })
  }

  pull(queueOffset) {
    return this.operator.ask(
      pullRequest({ ...QUEUE, group: 'TOOLS_CONSUMER', queueOffset, maxMessages: 32 }),
    )
  }

  doctorSays(pattern) {
    const look = async () =>
      pattern.exec((await this.admin('doctor')).out.replace(/\s+/g, ' '))?.[0]
    return eventually(look, { what: `doctor's ${pattern}`, pauseMs: 200 })
  }

  /** A new message gets into a pack, all are readable, and a restore would work. */
  async assertHealthy(...names) {
    await this.pack(names.at(-1))
    const found = []
    for (let offset = 0; found.at(-1) !== names.at(-1);) {
      const { body, ext, remark } = await this.pull(offset)
      assert.ok(Number(ext.nextBeginOffset) > offset, remark)
      found.push(...namesIn(body))
      offset = Number(ext.nextBeginOffset)
    }
    assert.deepEqual(found, names)
    const verified = await this.operator.mqadmin('tier', 'verify', '-b', BROKER_NAME, '--deep')
    assert.match(verified, /packs? verified\nbackup: .* verified; a restore ends at position/)
    const { backupProblem, historyProblem } = await this.operator.status()
    assert.deepEqual([backupProblem, historyProblem], ['', ''])
  }
}

test('each remedy ends with a healthy broker group that has the rest of its history', async (t) => {
  const site = await new Site().start(t)
  for (const names of [['a'], ['lost1', 'lost2'], ['b']]) await site.pack(...names)
  for (const remedy of [lostPack, wrongPrefix, corruptLogObject, rolledBackDisks]) {
    await remedy(site)
  }
})

async function lostPack(site) {
  await site.operator.mqadmin(...`updateSubGroup -c ${CLUSTER_NAME} -g late`.split(' '))
  await site.operator.mqadmin(...`resetOffsetByTime -g late -t ${QUEUE.topic} -s 0`.split(' '))
  await site.whileStopped(() => rmSync(site.files('*/class-*/*')[1]))
  const verify = await site.admin(`tier verify -b ${BROKER_NAME}`)
  assert.equal(verify.code, 1)
  assert.match(verify.out, /^lost: 1 pack between 2\S+Z and 2\S+Z: .*mqadmin tier lost/s)
  await assert.rejects(site.pull(1), /code 14 .*missing/)
  const advice = await site.doctorSays(/(?<=mqadmin )tier lost -b \S+ --deep/)
  const listed = await site.admin(advice)
  assert.equal(listed.code, 1)
  assert.match(listed.out, /^Orders +0 +1 +2 +2$/m)
  await assert.rejects(site.pull(1), /code 14 .*missing/)
  assert.equal((await site.admin(`${advice} --yes`)).code, 0)
  assert.deepEqual(namesIn((await site.pull(1)).body), ['b'])
  await site.assertHealthy('a', 'b', 'c')
  const progress = await site.operator.mqadmin('consumerProgress', '-g', 'late', '--json')
  assert.match(progress, /"expired":2,/)
}

async function wrongPrefix(site) {
  const right = readFileSync(site.config, 'utf8')
  await site.whileStopped(() =>
    writeFileSync(site.config, right.replace('Prefix=mq', 'Prefix=other')),
  )
  await site.doctorSays(/Set the bucket and the prefix that have the history/)
  await site.whileStopped(() => writeFileSync(site.config, right))
  await site.assertHealthy('a', 'b', 'c', 'd')
}

/** The newest is repaired by the next leader, and an older one is uploaded again. */
async function corruptLogObject(site) {
  for (const name of ['e1', 'e2']) {
    await site.operator.ask(sendRequest(name))
    await until('an upload', async () => (await site.operator.status()).backupLagBytes === '0')
  }
  await site.whileStopped(() => {
    const [newest, older] = site.files('*/log/*')
    truncateSync(newest, 10)
    writeFileSync(older, readFileSync(older).fill(0))
  })
  const findCorrupt = async () => {
    const { out } = await site.admin(`tier verify -b ${BROKER_NAME} --deep`)
    return /failed: GET s3:\/\/backups\/mq\/(\S+) failed: the object does not match/.exec(out)?.[1]
  }
  const key = await eventually(findCorrupt, { what: 'a corrupt object' })
  await site.whileStopped(() => rmSync(join(site.prefix, key)))
  await site.operator.mqadmin('tier', 'verify', '-b', BROKER_NAME, '--deep')
  await site.assertHealthy('a', 'b', 'c', 'd', 'e1', 'e2', 'f')
}

async function rolledBackDisks(site) {
  const [store, snapshot] = [site.cluster.storeOf('n0'), join(site.directory, 'snapshot')]
  await site.whileStopped(() => cpSync(store, snapshot, { recursive: true }))
  await site.operator.ask(sendRequest('undone'))
  await site.whileStopped(() => {
    // In place, like a snapshot of the volume.
    for (const entry of globSync('**', { cwd: store, withFileTypes: true })) {
      const path = join(entry.parentPath, entry.name)
      const [old] = entry.isFile() ? globSync(path.replace(store, snapshot)) : []
      if (old !== undefined) writeFileSync(path, readFileSync(old))
      else if (entry.isFile()) rmSync(path)
    }
  })
  const advice = await site.doctorSays(/(?<=mqadmin )store force-new-group/)
  await site.whileStopped(async () => {
    const { code, stderr } = await runMqadmin([...advice.split(' '), '-c', site.config, '--yes'])
    assert.equal(code, 0, stderr)
  })
  await site.assertHealthy('a', 'b', 'c', 'd', 'e1', 'e2', 'f', 'g')
}
