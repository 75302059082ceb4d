/**
 * Tasks that move dead letters back. The gateway that starts one runs it as the user, and records
 * its progress in the queue's attributes, where any gateway finds it. Invariants: a message is
 * deleted only after its copy is stored; a task without recent progress counts as failed.
 */
import { randomUUID } from 'node:crypto'
import { setTimeout as delay } from 'node:timers/promises'
import type { Proto } from '@ringledger/grpc'
import { SqsAttribute } from '@ringledger/protocol'
import type { Queue } from '../cluster/queues.ts'
import { invalid, isError, quoted, SqsError, unavailable } from '../wire/errors.ts'
import { MAX_BATCH_ENTRIES, type Requests } from '../wire/requests.ts'
import type { Caller, Services } from './context.ts'
import { contentOf } from './messages.ts'
import { moveMessage } from './moves.ts'
import { arnOf, redriveTargetOf } from './queue-attributes.ts'
import { changeQueue } from './queue-changes.ts'
import { countsOf, findVisible } from './queue-queries.ts'
import { changeVisibility, handleOf } from './receipts.ts'
import { Receive } from './receives.ts'

interface Task {
  readonly id: string
  status: string
  readonly startedMs: number
  savedMs: number
  readonly totalCount: number
  movedCount: number
  /** Empty: each message returns to the queue that it came from. */
  readonly destination: string
  /** 0: unlimited. */
  readonly perSecond: number
  reason: string
}

const RUNNING = 'RUNNING'
const SAVE_MS = 2_000
/** Also the visibility timeout, so the next task finds the messages that a killed one had taken. */
const SILENT_SECONDS = 30
const MAX_RUNNING = 100
const MAX_REASON_LENGTH = 160
const ABANDONED = 'its gateway has stopped, or cannot reach the brokers: start the task again'

function textOf(task: Task): string {
  const fields = Object.entries(task).map(([name, value]): [string, string] => [name, `${value}`])
  return String(new URLSearchParams(fields))
}

/** The queue's last task. */
function taskOf({ attributes }: Queue): Task | undefined {
  const fields = new URLSearchParams(attributes[SqsAttribute.MOVE_TASK])
  const text = (name: keyof Task): string => fields.get(name) ?? ''
  const number = (name: keyof Task): number => Number(text(name)) || 0
  if (text('id') === '') return undefined
  const task = {
    ...{ id: text('id'), status: text('status'), reason: text('reason') },
    ...{ startedMs: number('startedMs'), savedMs: number('savedMs') },
    ...{ totalCount: number('totalCount'), movedCount: number('movedCount') },
    ...{ destination: text('destination'), perSecond: number('perSecond') },
  }
  if (task.status !== RUNNING) return task
  const isSilent = Date.now() - task.savedMs > 1_000 * SILENT_SECONDS
  if (isSilent) return { ...task, status: 'FAILED', reason: ABANDONED }
  return attributes[SqsAttribute.MOVE_CANCEL] === task.id ? { ...task, status: 'CANCELLING' } : task
}

function taskHandleOf({ name }: Queue, { id }: Task): string {
  return Buffer.from(`${name} ${id}`).toString('base64url')
}

/** These actions have their own error for a missing queue. */
function asNotFound(error: unknown): never {
  if (!isError(error, 'QueueDoesNotExist')) throw error
  throw new SqsError('ResourceNotFoundException', error.message)
}

export async function startMessageMoveTask(
  { SourceArn, DestinationArn, MaxNumberOfMessagesPerSecond = 0 }: Requests['StartMessageMoveTask'],
  caller: Caller,
  services: Services,
): Promise<object> {
  const { cluster, queues, moveTasks } = services
  const source = await findVisible(SourceArn, caller, services).catch(asNotFound)
  const all = await queues.list(cluster.allGroups())
  if (!all.some((queue) => redriveTargetOf(queue) === source.name)) {
    throw invalid(`${source.name} is not the dead-letter queue of any queue`)
  }
  const target = DestinationArn ? await queues.find(DestinationArn).catch(asNotFound) : undefined
  if (target !== undefined) await services.access.checkSending(caller.user, checked(source, target))
  if (moveTasks.size >= MAX_RUNNING) {
    throw new SqsError('RequestThrottled', `this gateway runs ${MAX_RUNNING} move tasks already`)
  }
  const [totalCount = 0] = await countsOf(source, cluster)
  const task: Task = {
    ...{ id: randomUUID(), status: RUNNING, reason: '', totalCount, movedCount: 0 },
    ...{ startedMs: Date.now(), savedMs: Date.now() },
    ...{ destination: target?.name ?? '', perSecond: MaxNumberOfMessagesPerSecond },
  }
  await changeQueue(source.name, caller, services, (queue) => {
    if ([RUNNING, 'CANCELLING'].includes(taskOf(queue)?.status ?? '')) {
      throw new SqsError('UnsupportedOperation', `a task is moving the messages of ${queue.name}`)
    }
    return new Map([[SqsAttribute.MOVE_TASK, textOf(task)]])
  })
  const running = new Mover(task, source.name, caller, services).run()
  moveTasks.add(running)
  void running.finally(() => moveTasks.delete(running))
  return { TaskHandle: taskHandleOf(source, task) }
}

/** @throws SqsError */
function checked(source: Queue, target: Queue): Queue {
  if (target.isFifo === source.isFifo && target.topic !== source.topic) return target
  const kind = source.isFifo ? 'FIFO' : 'standard'
  throw invalid(`the destination ${target.name} must be a ${kind} queue on another topic`)
}

export async function listMessageMoveTasks(
  { SourceArn }: Requests['ListMessageMoveTasks'],
  caller: Caller,
  services: Services,
): Promise<object> {
  const queue = await findVisible(SourceArn, caller, services).catch(asNotFound)
  const task = taskOf(queue)
  const result = task && {
    TaskHandle: task.status === RUNNING ? taskHandleOf(queue, task) : undefined,
    Status: task.status,
    SourceArn: arnOf(queue.name),
    DestinationArn: task.destination ? arnOf(task.destination) : undefined,
    MaxNumberOfMessagesPerSecond: task.perSecond || undefined,
    ApproximateNumberOfMessagesMoved: task.movedCount,
    ApproximateNumberOfMessagesToMove: task.totalCount,
    FailureReason: task.reason || undefined,
    StartedTimestamp: task.startedMs,
  }
  return { Results: result === undefined ? [] : [result] }
}

export async function cancelMessageMoveTask(
  { TaskHandle }: Requests['CancelMessageMoveTask'],
  caller: Caller,
  services: Services,
): Promise<object> {
  const [name = '', id] = Buffer.from(TaskHandle, 'base64url').toString().split(' ', 2)
  let movedCount = 0
  await changeQueue(name, caller, services, (queue) => {
    const task = taskOf(queue)
    if (task?.status !== RUNNING || task.id !== id) {
      throw new SqsError('ResourceNotFoundException', `no task ${quoted(TaskHandle)} is running`)
    }
    movedCount = task.movedCount
    return new Map([[SqsAttribute.MOVE_CANCEL, task.id]])
  }).catch(asNotFound)
  return { ApproximateNumberOfMessagesMoved: movedCount }
}

class Mover {
  readonly #task: Task
  readonly #source: string
  readonly #caller: Caller
  readonly #services: Services

  constructor(task: Task, source: string, { user, baseUrl }: Caller, services: Services) {
    this.#task = task
    this.#source = source
    // The task outlives its request.
    this.#caller = { user, baseUrl, traceHeader: undefined, isGone: false, reserveWait: () => true }
    this.#services = services
  }

  /** Never rejects. */
  async run(): Promise<void> {
    const task = this.#task
    try {
      while (task.status === RUNNING) {
        if (this.#services.isStopping) throw unavailable(ABANDONED)
        if (!(await this.#moveSome())) task.status = 'COMPLETED'
        else if (Math.abs(Date.now() - task.savedMs) >= SAVE_MS) await this.#save()
      }
    } catch (error) {
      task.status = 'FAILED'
      task.reason = (error as Error).message.slice(0, MAX_REASON_LENGTH)
    }
    // If this fails, the task counts as failed after its silence.
    await this.#save().catch(() => {})
  }

  /** Notices a cancellation, and a task that another gateway has started instead. */
  #save(): Promise<undefined> {
    const task = this.#task
    return changeQueue(this.#source, this.#caller, this.#services, (queue) => {
      if (taskOf(queue)?.id !== task.id) throw invalid('another task has replaced it')
      const isCancelled = queue.attributes[SqsAttribute.MOVE_CANCEL] === task.id
      if (isCancelled && task.status === RUNNING) task.status = 'CANCELLED'
      task.savedMs = Date.now()
      return new Map([[SqsAttribute.MOVE_TASK, textOf(task)]])
    })
  }

  /** False when nothing is left. Messages that fail again meanwhile cannot keep a task running. */
  async #moveSome(): Promise<boolean> {
    const [task, caller, services] = [this.#task, this.#caller, this.#services]
    const leftCount = task.totalCount - task.movedCount
    if (leftCount <= 0) return false
    const startMs = performance.now()
    const source = await services.queues.find(this.#source)
    const request = {
      QueueUrl: source.name,
      MaxNumberOfMessages: Math.min(MAX_BATCH_ENTRIES, leftCount, task.perSecond || leftCount),
      VisibilityTimeout: SILENT_SECONDS,
      WaitTimeSeconds: 1,
    }
    const found = await new Receive(request, source, caller, services).run()
    for (const [at, message] of found.entries()) {
      await this.#move(message, source).catch(async (error) => {
        await Promise.allSettled(found.slice(at).map((one) => this.#release(one, source)))
        throw error
      })
      task.movedCount += 1
    }
    const leastMs = task.perSecond && (1_000 * found.length) / task.perSecond
    await delay(Math.max(0, startMs + leastMs - performance.now()))
    // A stop ends a receive early.
    return found.length > 0 || services.isStopping
  }

  async #move(message: Proto<'Message'>, source: Queue): Promise<void> {
    const name = this.#task.destination || contentOf(message).sourceQueue
    if (name === undefined) {
      throw invalid('a message does not name the queue that it came from: give a DestinationArn')
    }
    const target = checked(source, await this.#services.queues.find(name))
    await moveMessage(message, { source, target, isDead: false }, this.#caller.user, this.#services)
  }

  #release({ systemProperties }: Proto<'Message'>, source: Queue): Promise<object> {
    const entry = { ReceiptHandle: handleOf(source, systemProperties.receiptHandle) }
    const { user } = this.#caller
    return changeVisibility({ ...entry, VisibilityTimeout: 0 }, source, user, this.#services)
  }
}
