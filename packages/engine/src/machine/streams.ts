/**
 * Snapshots are streams, and a buffer is a stream of one chunk. Invariant: a stream gives the event
 * loop a turn after each time slice, however slowly the application computes its chunks.
 */
import type { SnapshotFile } from '@ringledger/io'
import { unlessAborted } from '../importer/abort-listeners.ts'
import { kindOf, wrongBody } from '../importer/arguments.ts'
import type { StateMachine, StreamingStateMachine } from './state-machine.ts'
import { TimeSlice } from './time-slice.ts'

export type AnyStateMachine<Command, Result> =
  StateMachine<Command, Result> | StreamingStateMachine<Command, Result>

/**
 * The application takes its view when the first chunk is requested. After `abandoned` has fired,
 * nothing waits for it any more.
 */
export async function* streamOf(
  machine: AnyStateMachine<never, unknown>,
  abandoned: AbortSignal,
): AsyncGenerator<Uint8Array, void, undefined> {
  if (!isStreaming(machine)) {
    // The application may return memory that later commands change.
    yield Buffer.from(checked(machine.snapshot(), 'snapshot must return'))
    return
  }
  const slice = new TimeSlice()
  const stream = machine.snapshotStream()
  const chunks =
    Symbol.asyncIterator in Object(stream)
      ? abandonable(stream as AsyncIterable<Uint8Array>, abandoned)
      : stream
  for await (const chunk of chunks) {
    yield checked(chunk, 'each chunk of snapshotStream must be')
    if (slice.isOver) await slice.next()
  }
}

function abandonable<Chunk>(
  stream: AsyncIterable<Chunk>,
  signal: AbortSignal,
): AsyncIterable<Chunk> {
  const iterator = stream[Symbol.asyncIterator]()
  const end = async (): Promise<IteratorResult<Chunk>> => {
    await unlessAborted(Promise.resolve(iterator.return?.()), signal)
    return { done: true, value: undefined }
  }
  const next = (): Promise<IteratorResult<Chunk>> =>
    unlessAborted(Promise.resolve(iterator.next()), signal).catch((error) => {
      // A generator then releases its view as soon as it has its chunk.
      if (signal.aborted) end().catch(() => {})
      throw error
    })
  return { [Symbol.asyncIterator]: () => ({ next, return: end }) }
}

export async function restoreFrom(
  machine: AnyStateMachine<never, unknown>,
  file: SnapshotFile,
  signal: AbortSignal,
): Promise<void> {
  async function* chunks(): AsyncGenerator<Uint8Array, void, undefined> {
    for await (const chunk of file.chunks()) {
      signal.throwIfAborted()
      yield chunk
    }
  }
  if (isStreaming(machine)) return await machine.restoreStream(chunks())
  const whole = Buffer.allocUnsafeSlow(file.stateBytes)
  let offset = 0
  for await (const chunk of chunks()) {
    whole.set(chunk, offset)
    offset += chunk.length
  }
  requireSynchronous(machine.restore(whole))
}

export function requireSynchronous(result: unknown): void {
  if (result instanceof Promise) throw new TypeError('a promise was returned instead of a result')
}

function isStreaming(
  machine: AnyStateMachine<never, unknown>,
): machine is StreamingStateMachine<never, unknown> {
  return 'snapshotStream' in machine && machine.snapshotStream !== undefined
}

function checked(bytes: Uint8Array, rule: string): Uint8Array {
  if (wrongBody(bytes) === undefined) return bytes
  throw new TypeError(`${rule} a Buffer or Uint8Array, not ${kindOf(bytes)}`)
}
