/** Released consumers go through a canary's start, crash and removal, at the default settings. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { newDriver } from '../harness/client-test.ts'
import { STEADY_LEADER, useCluster } from '../harness/cluster.ts'
import { eventually } from '../harness/eventually.ts'
import { GRPC_CLIENTS } from '../harness/grpc-clients.ts'
import { GrpcScene } from '../harness/grpc-scene.ts'
import { mqadminAt } from '../harness/mqadmin.ts'
import { defaultJavaClient, goClient } from '../harness/tools.ts'
import { forAll, WaveSender } from '../harness/waves.ts'
import { missingTools } from '../support/external-tools.ts'

const CLIENTS = [
  { name: 'Java', command: 'join', program: (home) => defaultJavaClient('5.5.0', home) },
  { name: 'Go', command: 'join', program: goClient },
  { name: 'Java gRPC', command: 'push', program: GRPC_CLIENTS.java },
  { name: 'Go gRPC', command: 'push', program: GRPC_CLIENTS.go },
]
const WAVE_MESSAGES = 20
const cluster = useCluster({ nodes: 3, groupAddress: 'shared', settings: STEADY_LEADER })
const scene = new GrpcScene(cluster, async () => '')

class Application {
  /** The keys of the messages that were sent for each side. */
  owed = { baseline: [], canary: [] }
  drivers = {}

  constructor(context, client, sender, { topic, group }) {
    Object.assign(this, { context, client, sender, topic, group, lane: `${group}--gray` })
  }

  async start(side) {
    const { command, program } = this.client
    const { directory, groupAddress, nameServer } = cluster()
    const place = { directory, nameServer: command === 'push' ? groupAddress : nameServer }
    const group = side === 'canary' ? this.lane : this.group
    this.drivers[side] = newDriver(this.context, place, program)
    await this.drivers[side].call(command, { topic: this.topic, group, member: side })
  }

  awaitOpen() {
    const look = async () => {
      const progress = await mqadminAt(cluster(), ['consumerProgress', '-g', this.group, '--json'])
      return JSON.parse(progress).lanes?.find(({ isOpen }) => isOpen)
    }
    return eventually(look, { what: `${this.client.name}: the open lane`, pauseMs: 1_000 })
  }

  /** `side` must get the marked messages. Resolves when all have arrived. */
  async deliver(wave, side) {
    const { sender, topic, owed } = this
    owed[side].push(...(await sender.send(topic, `gray-${wave}`, WAVE_MESSAGES, { lane: 'gray' })))
    owed.baseline.push(...(await sender.send(topic, wave, WAVE_MESSAGES)))
    for (const one of new Set(['baseline', side])) {
      await this.drivers[one].until(`${this.client.name}: ${wave} at the ${one}`, () => {
        return this.keysOf(one).isSupersetOf(new Set(owed[one]))
      })
    }
  }

  keysOf(side) {
    return new Set(this.drivers[side].deliveries.map(({ key }) => key))
  }

  checkRoutes(side) {
    const strays = this.keysOf(side).difference(new Set(this.owed[side]))
    assert.deepEqual([...strays], [], `${this.client.name}: the ${side} gets others' messages`)
  }

  remove() {
    const words = ['deleteSubGroup', '-c', 'TestCluster', '-g', this.lane]
    const what = `${this.client.name}: the deletion of the lane`
    return eventually(() => mqadminAt(cluster(), words), { what, pauseMs: 2_000 })
  }
}

test('Java and Go consumers of both protocols lose and misroute nothing', {
  skip: missingTools('java', 'mvn', 'go'),
}, async (context) => {
  const sender = new WaveSender(context, cluster())
  const applications = []
  for (const client of CLIENTS) {
    // A first run builds the client, which would stall the requests of the others.
    client.program(cluster().directory)
    const names = await scene.newGroupWith('', { attributes: { '+lane.property': 'lane' } })
    applications.push(new Application(context, client, sender, names))
  }
  await forAll(applications, async (application) => {
    await application.start('baseline')
    await application.deliver('before', 'baseline')
    await application.start('canary')
    await application.awaitOpen()
    await application.deliver('open', 'canary')
  })
  await cluster().kill(await cluster().leader(), 'SIGKILL')
  await forAll(applications, async (application) => {
    await application.deliver('failover', 'canary')
    // Afterwards the baseline also gets what the canary has consumed, but not committed.
    application.checkRoutes('baseline')
    await application.drivers.canary.kill()
    await application.deliver('crashed', 'baseline')
    await application.remove()
    await application.deliver('removed', 'baseline')
    application.checkRoutes('canary')
  })
})
