/** RingLedger's extensions that keep the keys of ordered topics in their queues. */
import { javaHashCode } from '../message/tags.ts'

/** A topic attribute. While a topic has it, with any value, the broker group rejects its sends. */
export const SENDS_PAUSED = 'sends.paused'

/**
 * The broker groups that a route lacks because they are down, each with its number of writable
 * queues. Undefined: the name server does not know whether it has any.
 */
export type AbsentBrokers = ReadonlyMap<string, number | undefined>

/** The field `absentBrokers` of a route response: `broker-b:8;broker-c:`. */
export function formatAbsentBrokers(absent: AbsentBrokers): string {
  return [...absent]
    .map(([name, queues]) => `${encodeURIComponent(name.toWellFormed())}:${queues ?? ''}`)
    .join(';')
}

/** A count that cannot be read is unknown. */
export function parseAbsentBrokers(text = ''): AbsentBrokers {
  const parts = text.split(';').filter((part) => part !== '')
  return new Map(
    parts.map((part) => {
      const [name = '', queues = ''] = part.split(':')
      return [decodeURIComponent(name), /^\d{1,5}$/.test(queues) ? Number(queues) : undefined]
    }),
  )
}

const MULTIPLIER = 2_862_933_555_777_941_757n

/** Guava's function of that name, with which RocketMQ's proxy maps a key to a queue. */
export function consistentHash(key: string, buckets: number): number {
  let state = BigInt.asUintN(64, BigInt(javaHashCode(key)))
  let candidate = 0
  for (;;) {
    state = BigInt.asUintN(64, MULTIPLIER * state + 1n)
    const random = (Number(state >> 33n) + 1) / 2 ** 31
    const next = Math.trunc((candidate + 1) / random)
    if (next < 0 || next >= buckets) return candidate
    candidate = next
  }
}
