/** What an operator does to a broker group with users and a bucket, and what its disks show. */
import { readdirSync, rmSync, statSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import type { RequestInit } from '@ringledger/network'
import { type RemotingCommand, RequestCode, signed } from '@ringledger/protocol'
import { runAdmin } from '../../packages/mqadmin/src/cluster-fake.ts'
import { CLUSTER_NAME, type Cluster } from '../harness/cluster.ts'
import { eventually } from '../harness/eventually.ts'
import { runMqadmin, signedBy } from '../harness/mqadmin.ts'
import { ask, leaderOf, runtimeInfo } from '../harness/name-server.ts'

export const ADMIN = { accessKey: 'admin', secretKey: 'admin-secret' }

export const SETTINGS = {
  authenticationEnabled: 'true',
  initAuthenticationUser: JSON.stringify({ username: 'admin', password: ADMIN.secretKey }),
  innerClientAuthenticationCredentials: JSON.stringify(ADMIN),
  maxMessageSize: '65536',
  // Some readers start only after the log is deleted, and an outage must end by forced deletion.
  cleanFileForciblyEnable: 'true',
  // Retention then depends only on fileReservedTime.
  deleteWhen: Array.from({ length: 24 }, (_, hour) => hour).join(';'),
  cleanResourceInterval: '200',
  deleteCommitLogFilesInterval: '0',
  deleteFileBatchMax: '100',
}

export function until(what: string, isTrue: () => unknown): Promise<unknown> {
  return eventually(async () => (await isTrue()) || undefined, { what, pauseMs: 50 })
}

export class Operator {
  readonly cluster: Cluster
  #changeCount = 0

  constructor(cluster: Cluster) {
    this.cluster = cluster
  }

  /** Runs `mqadmin` in this process until it succeeds, because a leader can change at any time. */
  mqadmin(...words: string[]): Promise<string> {
    const run = async () => {
      const environment = { ...signedBy(ADMIN), NAMESRV_ADDR: this.cluster.nameServer }
      const { code, out, err } = await runAdmin(words, environment)
      if (code !== 0) throw new Error(`${out}${err}`)
      return out
    }
    return eventually(run, { what: `mqadmin ${words.join(' ')}`, pauseMs: 200 })
  }

  async leaderAddress(): Promise<string> {
    return this.cluster.addressOf(await this.cluster.leader())
  }

  async ask(request: RequestInit): Promise<RemotingCommand> {
    return ask(await this.leaderAddress(), signed(request, ADMIN))
  }

  /** Of the leader by default. */
  status(id?: string): Promise<Record<string, string>> {
    const look = async () => {
      return runtimeInfo(this.cluster.addressOf(id ?? (await this.cluster.leader())), ADMIN)
    }
    return eventually(look, { what: 'the status of a broker' })
  }

  async createHistoryTopic(topic: string, queues: number): Promise<void> {
    const attribute = '+tiered.retention.time=90d'
    const counts = ['-r', String(queues), '-w', String(queues)]
    await this.mqadmin('updateTopic', '-c', CLUSTER_NAME, '-t', topic, ...counts, '-a', attribute)
    await until(`a route of ${topic}`, () => leaderOf(this.cluster.nameServer, topic))
  }

  /** With 0, retention deletes all that it may, including retries that nobody has consumed. */
  async keepLogFor(hours: number): Promise<void> {
    await this.cluster.whole()
    const setting = ['-k', 'fileReservedTime', '-v', String(hours)]
    await this.mqadmin('updateBrokerConfig', '-c', CLUSTER_NAME, ...setting)
  }

  /** Resolves when every replica has deleted all segments that are complete now. */
  async trimmed(): Promise<void> {
    const end = Number((await this.status()).commitLogMaxOffset)
    for (const id of this.cluster.runningIds) {
      const look = async (): Promise<true | undefined> => {
        const [first] = this.segmentsOf(id)
        if (first.position + first.sizeBytes >= end) return true
        // A follower that has just caught up deletes its files after the next commit.
        const change = ['-g', 'operators', '-r', String(++this.#changeCount)]
        await this.mqadmin('updateSubGroup', '-c', CLUSTER_NAME, ...change)
        return undefined
      }
      await eventually(look, { what: `retention at ${id} up to ${end}`, pauseMs: 300 })
    }
  }

  async trimLog(): Promise<void> {
    await this.keepLogFor(0)
    await this.trimmed()
    await this.keepLogFor(72)
  }

  /** The files of a replica's log, oldest first. */
  segmentsOf(id: string): { position: number; sizeBytes: number }[] {
    return filesIn(this.cluster.storeOf(id))
      .filter(({ path }) => basename(dirname(path)) === 'data')
      .map(({ path, sizeBytes }) => ({ position: Number(basename(path)), sizeBytes }))
      .sort((a, b) => a.position - b.position)
  }

  /** The disk space that a replica's store uses. */
  storeBytesOf(id: string): number {
    return filesIn(this.cluster.storeOf(id)).reduce((sum, { usedBytes }) => sum + usedBytes, 0)
  }

  async loseDisks(ids: readonly string[]): Promise<void> {
    await Promise.all(ids.map((id) => this.cluster.kill(id, 'SIGKILL')))
    // The store may be a mount point.
    for (const store of ids.map((id) => this.cluster.storeOf(id))) {
      for (const name of readdirSync(store)) rmSync(join(store, name), { recursive: true })
    }
  }

  restore(id: string, from: string, ...more: string[]): ReturnType<typeof runMqadmin> {
    const config = ['-c', join(this.cluster.directory, `${id}.conf`)]
    return runMqadmin(['store', 'restore', ...config, '--from', from, '--as', 'new-group', ...more])
  }

  async startAll(): Promise<void> {
    await Promise.all(this.cluster.ids.map((id) => this.cluster.boot(id)))
    await this.cluster.whole()
  }

  async transferLeadership(id: string): Promise<void> {
    await until(`the leadership of ${id}`, async () => {
      if ((await this.cluster.leader()) === id) return true
      const ext = { brokerId: String(this.cluster.ids.indexOf(id) + 1) }
      await this.ask({ code: RequestCode.CONTROLLER_ELECT_MASTER, ext })
      return false
    })
  }
}

function filesIn(directory: string) {
  return readdirSync(directory, { recursive: true }).flatMap((name) => {
    const path = join(directory, String(name))
    const found = statSync(path, { throwIfNoEntry: false })
    return found?.isFile() ? [{ path, sizeBytes: found.size, usedBytes: found.blocks * 512 }] : []
  })
}
