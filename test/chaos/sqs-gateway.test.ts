/**
 * Random work through two SQS gateways, with users and two broker groups, while leaders and
 * gateways fail. No message that was sent and not deleted is lost, and a FIFO queue keeps its order
 * and stores no duplicate. Move tasks return the dead letters, also after their gateway was killed,
 * and tags change meanwhile. SEED chooses the work, the faults, a delay, and group addresses.
 */
import assert from 'node:assert/strict'
import { EventEmitter, once } from 'node:events'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { seededRandom } from '../../packages/base/src/index.ts'
import { Admin, listedBrokers, nameServersFrom } from '../../packages/mqadmin/src/index.ts'
import { BROKER_NAME, CLUSTER_NAME, Cluster } from '../harness/cluster.ts'
import { eventually } from '../harness/eventually.ts'
import { startGateway } from '../harness/sqs-gateway.ts'
import { addUser, commandsOf, INNER, sqsClient, WITH_USERS } from '../support/sqs-scene.ts'

const SEED = Number(process.env.SEED ?? Math.floor(Math.random() * 2 ** 31))
const GROUPS = [BROKER_NAME, 'Second']
const DEAD = 'arn:aws:sqs:r:1:dead'
const KEYS = ['k0', 'k1', 'k2', 'k3', 'k4', 'k5']
/** Between two faults. */
const STEP_MESSAGES = 60
/** Producers wait for the consumers, so that the run ends soon after its last fault. */
const MAX_OUTSTANDING = 80
/** The gateway is gone, or a busy machine has delayed the brokers. */
const PASSING = /^(ServiceUnavailable|RequestThrottled|ECONNRESET|ECONNREFUSED|EPIPE)$/

const random = seededRandom(SEED)
const below = (count) => Math.floor(random() * count)

class Run {
  readonly gateways = []
  readonly logPaths = []
  /** How the move tasks have ended. */
  readonly endings = new Set()
  readonly errors = []
  readonly progress = new EventEmitter().setMaxListeners(0)
  /** By body. `isOffered`: a consumer has begun to delete it. */
  readonly messages = new Map()
  deletedCount = 0
  isSending = true
  isReceiving = true

  async startGateway(at) {
    const settings = { innerClientAuthenticationCredentials: JSON.stringify(INNER) }
    const gateway = await startGateway(this.cluster, settings)
    this.logPaths.push(gateway.logPath)
    this.gateways[at] = { gateway, clients: new Map() }
  }

  /** Repeats a call as an application would, through either gateway unless one is named. */
  async call(user, action, request, at = undefined) {
    for (;;) {
      const { gateway, clients } = this.gateways[at ?? below(2)]
      if (!clients.has(user)) clients.set(user, sqsClient(gateway.endpoint, user))
      try {
        const result = await clients.get(user)[action](request)
        const [failed] = result.Failed ?? []
        if (failed === undefined) return result
        throw Object.assign(new Error(failed.Message), { code: failed.Code })
      } catch (error) {
        if (!this.isReceiving) return {}
        if (!PASSING.test(error.code ?? error.name)) throw error
        this.errors.push(`${action}: ${error.code ?? error.message}`)
      }
    }
  }

  async until(isReached) {
    while (!isReached()) await once(this.progress, 'step')
  }

  async produce(QueueUrl, name, isFifo) {
    for (let next = 0; this.isSending;) {
      const Entries = Array.from({ length: random() < 0.6 ? 1 : 1 + below(4) }, (_, at) => {
        const MessageBody = `${name} ${next++}`
        this.messages.set(MessageBody, { isOffered: false, isDeleted: false })
        const more = isFifo
          ? { MessageGroupId: name, MessageDeduplicationId: MessageBody.replace(' ', '-') }
          : {
              DelaySeconds: Number(random() < 0.05),
              MessageGroupId: random() < 0.2 ? name : undefined,
            }
        return { Id: `e${at}`, MessageBody, ...more }
      })
      const [{ Id: _, ...first }] = Entries
      if (Entries.length === 1)
        await this.call(this.producer, 'sendMessage', { QueueUrl, ...first })
      else await this.call(this.producer, 'sendMessageBatch', { QueueUrl, Entries })
      await this.until(
        () => !this.isSending || this.messages.size < this.deletedCount + MAX_OUTSTANDING,
      )
    }
  }

  async consume(QueueUrl) {
    while (this.isReceiving) {
      const { Messages = [] } = await this.call(this.worker, 'receiveMessage', {
        QueueUrl,
        MaxNumberOfMessages: 1 + below(10),
        WaitTimeSeconds: random() < 0.1 ? 0 : 1,
        MessageSystemAttributeNames: ['All'],
      })
      const keyOf = (one) => (QueueUrl.endsWith('.fifo') ? one.Attributes.MessageGroupId : one)
      const inOrder = async (messages) => {
        for (const message of messages) if (!(await this.#handle(QueueUrl, message))) return
      }
      await Promise.all(Map.groupBy(Messages, keyOf).values().map(inOrder))
    }
  }

  /** True if the message is deleted. */
  async #handle(QueueUrl, { Body, MessageId, ReceiptHandle, Attributes }) {
    const state = this.messages.get(Body)
    assert.ok(state, `${Body} was never sent`)
    if (QueueUrl.endsWith('.fifo')) {
      const [key, number] = Body.split(' ')
      const before = this.messages.get(`${key} ${number - 1}`)
      assert.ok(before?.isOffered ?? true, `${Body} has overtaken the message before it`)
      state.stored ??= `${MessageId} ${Attributes.SequenceNumber}`
      assert.equal(
        `${MessageId} ${Attributes.SequenceNumber}`,
        state.stored,
        `${Body} is stored twice`,
      )
    }
    const choice = random()
    if (choice < 0.02) return
    if (choice < 0.25) {
      const VisibilityTimeout = choice < 0.15 ? 0 : 2
      const change = { QueueUrl, ReceiptHandle, VisibilityTimeout }
      await this.call(this.worker, 'changeMessageVisibility', change).catch((error) => {
        if (error.name !== 'InvalidParameterValue') throw error
      })
      if (VisibilityTimeout === 0) return
    }
    state.isOffered = true
    const failure = await this.call(this.worker, 'deleteMessage', {
      QueueUrl,
      ReceiptHandle,
    }).catch((error) => error)
    // A FIFO queue delivers the message again after a late delete.
    if (QueueUrl.endsWith('.fifo') && /has expired/.test(failure.message)) return
    assert.ifError(failure instanceof Error ? failure : undefined)
    if (!state.isDeleted) this.deletedCount += 1
    state.isDeleted = true
    this.progress.emit('step')
    return true
  }

  async step() {
    const goal = this.deletedCount + STEP_MESSAGES
    await this.moveBack(below(2))
    await this.changeTag()
    await this.until(() => this.deletedCount >= goal)
  }

  /** Starts a task unless one is running. True if it has. */
  async moveBack(at, more = {}) {
    const [task] = (await this.call(INNER, 'listMessageMoveTasks', { SourceArn: DEAD }, at)).Results
    if (task?.Status === 'RUNNING') return false
    if (task !== undefined) this.endings.add(task.Status)
    const request = { SourceArn: DEAD, DestinationArn: 'arn:aws:sqs:r:1:jobs', ...more }
    const started = await this.call(INNER, 'startMessageMoveTask', request, at).catch((error) => {
      if (error.name !== 'UnsupportedOperation') throw error
    })
    return started !== undefined
  }

  async changeTag() {
    const [at, Tags] = [below(2), { step: String(this.deletedCount) }]
    await this.call(INNER, 'tagQueue', { QueueUrl: 'ordered.fifo', Tags }, at)
    const read = await this.call(this.worker, 'listQueueTags', { QueueUrl: 'ordered.fifo' }, at)
    assert.deepEqual(read.Tags, { team: 'shop', ...Tags })
  }

  /** The task has ten seconds of work left. */
  async killGatewayOfTask(at) {
    const Entries = Array.from({ length: 10 }, (_, number) => {
      this.messages.set(`dead ${number}`, { isOffered: false, isDeleted: false })
      return { Id: `e${number}`, MessageBody: `dead ${number}` }
    })
    await this.call(this.producer, 'sendMessageBatch', { QueueUrl: 'dead', Entries })
    const start = async () =>
      (await this.moveBack(at, { MaxNumberOfMessagesPerSecond: 1 })) || undefined
    await eventually(start, { what: 'a slow move task', limitMs: 120_000 })
    await this.gateways[at].gateway.process.end('SIGKILL')
    await this.startGateway(at)
  }
}

async function wholeGroups(admin) {
  const isWhole = ({ addresses }) => addresses.has(0) && addresses.size === 3
  return new Map((await listedBrokers(admin)).filter(isWhole).map((one) => [one.name, one]))
}

async function injectFaults(run, cluster, admin, say) {
  const faults = ['SIGKILL', 'SIGSTOP', 'SIGTERM', 'gateway'].sort(() => random() - 0.5)
  for (const fault of faults) {
    await run.step()
    const name = GROUPS[below(2)]
    if (fault === 'gateway') {
      await run.killGatewayOfTask(below(2))
      continue
    }
    const { addresses } = await eventually(async () => (await wholeGroups(admin)).get(name), {
      what: `all replicas of ${name}`,
    })
    // The ports of the replicas rise with their ids.
    const ports = [...addresses.values()].map((address) => Number(address.split(':')[1]))
    const id = `n${ports.filter((port) => port < ports[0]).length}`
    say(`${fault} for ${id}, which leads ${name}`)
    await cluster.kill(id, fault)
    await run.step()
    if (fault === 'SIGSTOP') await cluster.kill(id, 'SIGCONT')
    else await cluster.restart(id)
  }
  await run.step()
}

async function checkEmpty(run, urls) {
  await run.moveBack(below(2))
  const AttributeNames = ['', 'NotVisible', 'Delayed'].map(
    (one) => `ApproximateNumberOfMessages${one}`,
  )
  for (const QueueUrl of urls) {
    const { Attributes } = await run.call(run.producer, 'getQueueAttributes', {
      QueueUrl,
      AttributeNames,
    })
    assert.deepEqual(Object.values(Attributes), ['0', '0', '0'], QueueUrl)
  }
  assert.deepEqual(
    [...run.messages].filter(([, { isDeleted }]) => !isDeleted),
    [],
    'lost',
  )
  return true
}

test(`SQS queues lose nothing and keep their order through failovers (SEED=${SEED})`, async (t) => {
  const cluster = await Cluster.start({
    nodes: 3,
    together: [GROUPS[1]],
    settings: WITH_USERS,
    ...(SEED % 2 === 0 && { groupAddress: 'shared' }),
  })
  const run = new Run()
  run.cluster = cluster
  const admin = new Admin(nameServersFrom(cluster.nameServer, {}), {
    credentials: INNER,
    timeoutMs: 60_000,
  })
  t.after(async () => {
    run.isSending = false
    run.isReceiving = false
    await admin.close()
    await cluster.stop()
  })
  const isWhole = async () => (await wholeGroups(admin)).size === 2 || undefined
  await eventually(isWhole, { what: 'both broker groups' })
  const mqadmin = commandsOf(admin, CLUSTER_NAME)
  run.producer = await addUser(mqadmin, 'producer', { 'Topic:*': 'Pub' })
  run.worker = await addUser(mqadmin, 'worker', { 'Topic:*': 'Pub,Sub', 'Group:*': 'Sub' })
  await Promise.all([0, 1].map((at) => run.startGateway(at)))
  const create = async (QueueName, more) => {
    const Attributes = { VisibilityTimeout: '2', ...more }
    return (await run.call(INNER, 'createQueue', { QueueName, Attributes, tags: { team: 'shop' } }))
      .QueueUrl
  }
  const dead = await create('dead', { MessageRetentionPeriod: '1209600' })
  const RedrivePolicy = JSON.stringify({
    deadLetterTargetArn: DEAD,
    maxReceiveCount: 1,
  })
  const [jobs, ordered] = [
    await create('jobs', { RedrivePolicy }),
    await create('ordered.fifo', {
      FifoQueue: 'true',
      DeduplicationScope: 'messageGroup',
      DelaySeconds: `${below(2)}`,
    }),
  ]

  const producers = Promise.all([
    ...['p0', 'p1'].map((name) => run.produce(jobs, name, false)),
    ...KEYS.map((key) => run.produce(ordered, key, true)),
  ])
  const consumers = Promise.all([jobs, jobs, ordered, ordered].map((url) => run.consume(url)))
  const finish = async () => {
    await injectFaults(run, cluster, admin, (line) => t.diagnostic(line))
    run.isSending = false
    run.progress.emit('step')
    await producers
    await eventually(() => checkEmpty(run, [jobs, ordered, dead]), {
      what: 'the deletion of every message',
      limitMs: 120_000,
    })
    run.isReceiving = false
  }
  await Promise.all([finish(), producers, consumers])
  t.diagnostic(`${run.messages.size} messages; repeated: ${[...new Set(run.errors)].join('; ')}`)
  assert.ok(run.endings.has('FAILED'), 'the task of the killed gateway is reported')
  for (const path of run.logPaths)
    assert.doesNotMatch(readFileSync(path, 'utf8'), / failed: \w*Error/)
})
