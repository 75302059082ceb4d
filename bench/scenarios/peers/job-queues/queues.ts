/** The three job queues behind one interface, each with the options that make it fastest here. */
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { connect } from '@ringledger/messaging'

export interface Target {
  /** On the loopback address: a name server, Redis or PostgreSQL. */
  readonly port: number
  /** Where the packages of package.json are installed. */
  readonly modules: string
}

export interface Payload {
  readonly number: number
  /** On the monotonic clock of the process, which both adds and handles the job. */
  readonly dueMs: number
  readonly text: string
}

export interface QueueOptions {
  readonly name: string
  /** The most jobs that a worker has at once. */
  readonly inFlight: number
  /** A job whose handler throws is retried as soon as possible. */
  handle(job: Payload, isRetry: boolean): void
}

export interface JobQueue {
  /** Resolves when the job is on disk. */
  add(job: Payload, delayMs: number): Promise<unknown>
  close(): Promise<unknown>
}

type Open = (target: Target, options: QueueOptions) => Promise<JobQueue>

export const HOST = '127.0.0.1'
export const QUEUES: Readonly<Record<'ringledger' | 'bullmq' | 'pg-boss', Open>> = {
  ringledger,
  bullmq,
  'pg-boss': pgBoss,
}

async function ringledger({ port }: Target, options: QueueOptions): Promise<JobQueue> {
  const { name, inFlight, handle } = options
  const onError = (error: Error & { code: string }): void => {
    if (error.code !== 'HANDLER_FAILED') throw error
  }
  const client = await connect({ nameServers: `${HOST}:${port}`, onError })
  const topic = client.topic<Payload>(name, { valueEncoding: 'json' })
  const consumer = topic.consume({ group: name, concurrency: inFlight }, ({ value, attempt }) =>
    handle(value, attempt > 1),
  )
  await consumer.ready
  return { add: (job, delayMs) => topic.send(job, { delayMs }), close: () => client.close() }
}

async function bullmq({ port, modules }: Target, options: QueueOptions): Promise<JobQueue> {
  const { name, inFlight, handle } = options
  const { Queue, Worker } = createRequire(join(modules, 'package.json'))('bullmq')
  const connection = { host: HOST, port }
  const defaultJobOptions = { attempts: 2, removeOnComplete: true }
  const queue = new Queue(name, { connection, defaultJobOptions })
  const work = async (job: { data: Payload; attemptsMade: number }): Promise<void> =>
    handle(job.data, job.attemptsMade > 0)
  const worker = new Worker(name, work, { connection, concurrency: inFlight })
  await worker.waitUntilReady()
  return {
    add: (job, delay) => queue.add('job', job, { delay }),
    close: () => Promise.all([worker.close(), queue.close()]),
  }
}

async function pgBoss({ port, modules }: Target, options: QueueOptions): Promise<JobQueue> {
  const { name, inFlight, handle } = options
  const { PgBoss } = createRequire(join(modules, 'package.json'))('pg-boss')
  const database = { host: HOST, port, user: 'bench', database: 'postgres' }
  // With one pool, the worker's queries would wait behind those of all producers.
  const [producer, worker] = [
    new PgBoss(database),
    new PgBoss({ ...database, useListenNotify: true }),
  ]
  await producer.start()
  await worker.start()
  await producer.createQueue(name, { notify: true, partition: true })
  const resultOf = (job: { id: string; data: Payload; retryCount: number }): object => {
    try {
      handle(job.data, job.retryCount > 0)
      return { id: job.id, status: 'completed' }
    } catch (output) {
      return { id: job.id, status: 'failed', output }
    }
  }
  const fetching = { batchSize: inFlight, includeMetadata: true, perJobResults: true }
  const polling = { burstWhenBatchFull: true, pollingIntervalSeconds: 0.5 }
  await worker.work(
    name,
    { ...fetching, ...polling, notifyPollingIntervalSeconds: 0.5 },
    async (jobs: Parameters<typeof resultOf>[0][]) => jobs.map(resultOf),
  )
  return {
    add: (job, delayMs) =>
      producer.send(name, job, delayMs > 0 ? { startAfter: new Date(Date.now() + delayMs) } : {}),
    close: () => Promise.all([worker.stop(), producer.stop()]),
  }
}
