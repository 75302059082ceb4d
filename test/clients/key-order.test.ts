/** Released gRPC push consumers keep each key's order, and one failing key blocks no other. */
import assert from 'node:assert/strict'
import { mkdtempSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { Admin } from '../../packages/mqadmin/src/client/admin.ts'
import { sendTo } from '../../packages/mqadmin/src/queries/send.ts'
import { ClientDriver } from '../harness/client-driver.ts'
import { STEADY_LEADER, useCluster } from '../harness/cluster.ts'
import { eventually } from '../harness/eventually.ts'
import { GRPC_CLIENTS, QUICK_RETRIES } from '../harness/grpc-clients.ts'
import { GrpcScene } from '../harness/grpc-scene.ts'
import { mqadminAt } from '../harness/mqadmin.ts'
import { missingTools } from '../support/external-tools.ts'

const LANGUAGES = ['java', 'go', 'python', 'nodejs']
const KEYS = Array.from({ length: 12 }, (_, at) => `order${at}`)
const WAVE_MESSAGES = 4
const ALWAYS = 100_000
const SETTINGS = {
  consumeMessageOrderly: true,
  attributes: { '+order.level': 'key' },
  retryMaxTimes: ALWAYS,
}
const cluster = useCluster({ nodes: 3, groupAddress: 'shared', settings: STEADY_LEADER })
const scene = new GrpcScene(cluster, async () => '')

/** One language's topic and consumer group, with two consumers in one process at a time. */
class Application {
  #processes = []

  constructor(language, admin, { topic, group }) {
    Object.assign(this, { language, admin, topic, group })
  }

  /** In the order in which the listeners were called. */
  get calls() {
    return this.#processes
      .flatMap(({ deliveries }) => deliveries)
      .map(({ key: name, times }) => {
        const [key, sequence, failures] = name.split(/-fails|-/)
        return { key, sequence: Number(sequence), succeeds: times >= Number(failures) }
      })
  }

  async restart() {
    await this.#processes.at(-1)?.kill()
    const { language, topic, group } = this
    const { directory, groupAddress } = cluster()
    const program = GRPC_CLIENTS[language](mkdtempSync(join(directory, language)))
    const driver = new ClientDriver(
      program,
      groupAddress,
      join(directory, 'logs', `${language}.log`),
    )
    this.#processes.push(driver)
    for (const member of ['a', 'b']) await driver.call('push', { topic, group, member })
  }

  async send(key, sequence, failures) {
    const leader = {
      broker: cluster().name,
      address: cluster().addressOf(await cluster().leader()),
    }
    const name = `${key}-${sequence}-fails${failures}`
    await sendTo(this.admin, leader, {
      topic: this.topic,
      queueId: Math.abs(KEYS.indexOf(key)) % 2,
      bornTimestampMs: Date.now(),
      flag: 0,
      properties: new Map(Object.entries({ KEYS: name, __SHARDINGKEY: key })),
      body: Buffer.from(name),
    })
  }

  /** One message of each key fails twice. Resolves at the first failure, while the rest is open. */
  async sendWave(wave) {
    const first = wave * WAVE_MESSAGES
    for (let at = 0; at < WAVE_MESSAGES; at++) {
      await Promise.all(
        KEYS.map((key, index) => this.send(key, first + at, index % WAVE_MESSAGES === at ? 2 : 0)),
      )
    }
    await this.until(`a failure in wave ${wave}`, ({ key, sequence, succeeds }) => {
      return KEYS.includes(key) && sequence >= first && !succeeds
    })
  }

  until(what, isWanted) {
    return this.#processes
      .at(-1)
      .until(`${this.language}: ${what}`, () => this.calls.some(isWanted))
  }

  /** A message may be repeated, but the next one follows only its success. */
  checkOrder() {
    for (const [key, calls] of Map.groupBy(this.calls, (call) => call.key)) {
      const history = calls.map(({ sequence, succeeds }) => `${sequence}${succeeds ? '' : '!'}`)
      let last = { sequence: -1, succeeds: true }
      for (const call of calls) {
        const step = call.sequence - last.sequence
        assert.ok(
          step === 0 || (step === 1 && last.succeeds),
          `${this.language}, ${key}: ${history}`,
        )
        last = call
      }
    }
  }

  async unblock(key) {
    const printed = async () => {
      const progress = await mqadminAt(cluster(), [
        'consumerProgress',
        '-g',
        this.group,
        '--key',
        key,
      ])
      return /mqadmin (unblockKey .*)/.exec(progress)?.[1]
    }
    await mqadminAt(cluster(), (await eventually(printed, { what: 'the blocked key' })).split(' '))
  }
}

test('Java, Go, Python and Node.js keep the order through failures, restarts and a failover', {
  skip: missingTools('java', 'mvn', 'go', 'python3'),
}, async (context) => {
  const admin = new Admin(
    { addresses: [cluster().nameServer], source: 'option' },
    { timeoutMs: 120_000 },
  )
  context.after(() => admin.close())
  const applications = []
  for (const language of LANGUAGES) {
    // A first run builds the client, which would stall the requests of the others.
    GRPC_CLIENTS[language](cluster().directory)
    const names = await scene.newGroupWith('+message.type=FIFO', {
      ...SETTINGS,
      groupRetryPolicy: QUICK_RETRIES,
    })
    applications.push(new Application(language, admin, names))
  }
  const each = async (run) => {
    const runs = applications.map(run)
    // After one failure, the others must not be left waiting for a cluster that has stopped.
    await Promise.allSettled(runs)
    await Promise.all(runs)
  }
  await each(async (application) => {
    await application.send('poison', 0, ALWAYS)
    await application.send('poison', 1, 0)
    await application.restart()
    await application.sendWave(0)
    await application.restart()
  })
  await each((application) => application.sendWave(1))
  await cluster().kill(await cluster().leader(), 'SIGKILL')
  await each(async (application) => {
    await application.sendWave(2)
    for (const key of KEYS) {
      await application.until(`the last message of ${key}`, (call) => {
        return call.key === key && call.sequence === 3 * WAVE_MESSAGES - 1 && call.succeeds
      })
    }
    application.checkOrder()
    await application.unblock('poison')
    await application.until(
      'the unblocked key',
      ({ key, succeeds }) => key === 'poison' && succeeds,
    )
  })
})
