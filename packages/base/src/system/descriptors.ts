/**
 * A shortage of file descriptors passes, and says nothing about the disk. Invariant: a running
 * thread of a replica never sees it as an error; it waits, as for a slow disk. No event reports a
 * free descriptor, so it has to poll.
 */
import { closeSync, openSync } from 'node:fs'
import { devNull } from 'node:os'
import { blockThread } from '../platform.ts'

export const DESCRIPTOR_PAUSE_MS = 20

let mayBlock = false
let lastResidentBytes = 0

/** Also for an error that wraps such a failure. */
export function lacksDescriptor(error: unknown): boolean {
  if (!(error instanceof Error)) return false
  const { code, errno } = error as { code?: unknown; errno?: unknown }
  const name = typeof errno === 'string' ? errno : code
  return name === 'EMFILE' || name === 'ENFILE' || lacksDescriptor(error.cause)
}

/** For a thread of ours that has started. A start with too low a limit should fail, not hang. */
export function blockForDescriptors(): void {
  mayBlock = true
}

/** Runs a repeatable call that opens a file. It waits only after `blockForDescriptors`. */
export function withDescriptor<Result>(call: () => Result): Result {
  for (;;) {
    try {
      return call()
    } catch (error) {
      if (!mayBlock || !lacksDescriptor(error)) throw error
    }
    blockThread(DESCRIPTOR_PAUSE_MS)
  }
}

/** For an event loop, which may have to close the sockets that cause the shortage. */
export function withoutBlocking<Result>(call: () => Result): Result {
  const before = mayBlock
  mayBlock = false
  try {
    return call()
  } finally {
    mayBlock = before
  }
}

/** Resolves when the failed call is worth repeating. Rejects with any other error. */
export async function awaitDescriptor(error: unknown): Promise<void> {
  if (!lacksDescriptor(error)) throw error
  await new Promise((resolve) => setTimeout(resolve, DESCRIPTOR_PAUSE_MS))
}

export function hasFreeDescriptors(count: number): boolean {
  const opened: number[] = []
  try {
    while (opened.length < count) opened.push(openSync(devNull, 'r'))
    return true
  } catch (error) {
    return !lacksDescriptor(error)
  } finally {
    for (const descriptor of opened) closeSync(descriptor)
  }
}

/** Linux has it in a file, so during a shortage this is the last known value. */
export function residentBytes(): number {
  try {
    lastResidentBytes = process.memoryUsage.rss()
  } catch (error) {
    if (!lacksDescriptor(error)) throw error
  }
  return lastResidentBytes
}
