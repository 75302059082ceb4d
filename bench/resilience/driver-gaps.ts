/**
 * What `Steady.java` does, for the clients whose drivers only send and consume: three senders that
 * each wait for the response and then pause for 20 ms, and a consumer group. These drivers repeat a
 * failed send, so only the times of successes are known.
 */
import { setTimeout } from 'node:timers/promises'
import type { ClientDriver } from '../../test/harness/client-driver.ts'

const SENDERS = 3
const PAUSE_MS = 20
const WARM_MESSAGES = 50

export interface SuccessTimes {
  readonly sync: readonly number[]
  readonly push: readonly number[]
}

/** Resolves once messages flow, with the function that stops the senders. */
export async function startSteady(
  driver: ClientDriver,
  isGrpc: boolean,
  place: { readonly topic: string; readonly group: string },
): Promise<() => Promise<SuccessTimes>> {
  const sync: number[] = []
  const push: number[] = []
  let isStopped = false
  let sent = 0
  await driver.call(isGrpc ? 'push' : 'join', { ...place, member: 'steady' })
  const consumed = driver.until('the end', () => {
    while (push.length < driver.deliveries.length) push.push(Date.now())
    return isStopped
  })
  const send = async (): Promise<void> => {
    const values = { topic: place.topic, prefix: `steady-${sent++}`, count: 1 }
    await driver.call(isGrpc ? 'send' : 'produce', values)
    sync.push(Date.now())
  }
  await send()
  const senders = Array.from({ length: SENDERS }, async () => {
    while (!isStopped) await send().then(() => setTimeout(PAUSE_MS))
  })
  const ended = Promise.all([...senders, consumed])
  const isWarm = driver.until('the first messages', () => push.length >= WARM_MESSAGES)
  await Promise.race([ended, isWarm])
  return async () => {
    isStopped = true
    // A line from the client ends the wait for deliveries.
    await Promise.all([ended, send()])
    return { sync, push }
  }
}
