/**
 * RocketMQ's Java client that speaks gRPC, and what it expects, whether it comes to a broker itself
 * or to RocketMQ's proxy in front of it.
 */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { after } from 'node:test'
import { RequestCode } from '@ringledger/protocol'
import { ClientDriver } from './client-driver.ts'
import { newName } from './client-test.ts'
import type { Cluster } from './cluster.ts'
import { eventually } from './eventually.ts'
import { ask, createTopic } from './name-server.ts'
import { grpcClient } from './proxy.ts'

export interface Group {
  readonly topic: string
  readonly group: string
}

export class GrpcScene {
  readonly cluster: () => Cluster
  readonly #endpoints: () => Promise<string>
  /** The client keeps what it got by key, so all tests share one process. */
  #started: Promise<ClientDriver> | undefined

  /** `endpoints`: where clients begin. Call it outside of tests. */
  constructor(cluster: () => Cluster, endpoints: () => Promise<string>) {
    this.cluster = cluster
    this.#endpoints = endpoints
    after(async () => {
      await (await this.#started)?.kill()
    })
  }

  client(): Promise<ClientDriver> {
    this.#started ??= this.#start(this.cluster())
    return this.#started
  }

  async #start({ directory }: Cluster): Promise<ClientDriver> {
    const home = join(directory, 'grpc')
    const log = join(directory, 'logs', 'grpc.log')
    return new ClientDriver(grpcClient(home), await this.#endpoints(), log)
  }

  async newGroup(): Promise<Group> {
    const topic = newName('Proxied')
    await this.cluster().createTopic(topic, 4)
    return { topic, group: newName('popping') }
  }

  /** A topic and its group, with these settings. */
  async newGroupWith(attributes: string, settings: object): Promise<Group> {
    const from = { topic: newName('Proxied'), group: newName('pushed') }
    const address = this.cluster().addressOf(await this.cluster().leader())
    await createTopic(address, this.cluster().nameServer, from.topic, 2, attributes)
    const body = Buffer.from(JSON.stringify({ groupName: from.group, ...settings }))
    await ask(address, { code: RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, body })
    return from
  }

  /**
   * Receives until every key was among the messages. Returns all keys, each as often as it came.
   */
  async receive(
    driver: ClientDriver,
    from: Group,
    keys: readonly string[],
    invisibleMs: number,
  ): Promise<string[]> {
    const start = driver.deliveries.length
    const got = (): string[] =>
      driver.deliveries
        .slice(start)
        .filter(({ member }) => member === from.group)
        .map(({ key }) => key)
    const isComplete = (): true | undefined =>
      keys.every((key) => got().includes(key)) ? true : undefined
    await eventually(
      async () => {
        await driver.call('receive', { ...from, invisibleMs })
        return isComplete()
      },
      { what: `the messages ${keys}`, limitMs: 120_000 },
    )
    return got()
  }

  keysOf(driver: ClientDriver, group: string): string[] {
    return driver.deliveries.filter(({ member }) => member === group).map(({ key }) => key)
  }

  /**
   * Sends, receives and acknowledges; the rest is redelivered, though the leader is killed.
   * With `mayBeRefused`, the sends after the kill are also retried when their connection fails.
   */
  async outlivesLeader({ mayBeRefused = false }: { mayBeRefused?: boolean } = {}): Promise<void> {
    const driver = await this.client()
    const from = await this.newGroup()
    await driver.call('send', { topic: from.topic, prefix: 'before', count: 4 })
    const acknowledged = ['before-0', 'before-1']
    const left = ['before-2', 'before-3']
    await this.receive(driver, from, [...acknowledged, ...left], 60_000)
    for (const key of acknowledged) await driver.call('ack', { ...from, key })
    for (const key of left) await driver.call('renew', { ...from, key, invisibleMs: 5_000 })
    await this.cluster().kill(await this.cluster().leader(), 'SIGKILL')
    await driver.call('send', { topic: from.topic, prefix: 'after', count: 4, mayBeRefused })
    const rest = [...left, 'after-0', 'after-1', 'after-2', 'after-3']
    const got = await this.receive(driver, from, rest, 60_000)
    assert.deepEqual(
      got.filter((key) => acknowledged.includes(key)),
      [],
    )
    for (const key of left) {
      const times = driver.deliveries.filter((delivery) => delivery.key === key)
      assert.equal(times[0]?.times, 0)
      assert.ok((times.at(-1)?.times ?? 0) > 0, 'the attempts are counted')
    }
    for (const key of rest) await driver.call('ack', { ...from, key })
  }
}
