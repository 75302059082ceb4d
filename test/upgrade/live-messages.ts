/**
 * What must be true of messages that a producer sent while its brokers were replaced: no
 * acknowledged message is lost, and each queue has them in the order of sending.
 */
import assert from 'node:assert/strict'
import type { Sent } from '../harness/messages.ts'
import { allOf, type BrokerContent, type Content } from './broker-content.ts'

/**
 * Every acknowledged message is at its acknowledged place, and no message of a queue comes before
 * an earlier one. A message whose response was lost may be there twice.
 */
export function assertInOrder(content: BrokerContent, sent: readonly Sent[]): void {
  const all = new Map(allOf(content).map((message) => [placeOf(message), message]))
  const lost = sent.filter((one) => {
    const message = all.get(`${one.topic} ${one.queue} ${one.offset}`)
    return message === undefined || keyOf(message) !== one.key
  })
  assert.deepEqual(lost, [])
  const keys = new Set(sent.map(({ key }) => key))
  for (const [name, { messages }] of content) {
    const numbers = messages.map(keyOf).filter((key) => keys.has(key))
    const firsts = [...new Set(numbers)].map((key) => Number(key.split('-').at(-1)))
    const inOrder = [...firsts].sort((left, right) => left - right)
    assert.deepEqual(firsts, inOrder, name)
  }
}

/** The longest time in which no message of the producer was stored. */
export function longestPauseMs(content: BrokerContent, sent: readonly Sent[]): number {
  const keys = new Set(sent.map(({ key }) => key))
  const times = allOf(content)
    .filter((message) => keys.has(keyOf(message)))
    .map(({ storeTimestampMs }) => storeTimestampMs)
    .sort((left, right) => left - right)
  return Math.max(...times.slice(1).map((time, index) => time - times[index]!))
}

function keyOf({ properties }: Content): string {
  return properties.get('KEYS') ?? ''
}

function placeOf({ topic, queueId, queueOffset }: Content): string {
  return `${topic} ${queueId} ${queueOffset}`
}
