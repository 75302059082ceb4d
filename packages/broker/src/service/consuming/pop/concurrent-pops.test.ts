import assert from 'node:assert/strict'
import { test } from 'node:test'
import { seededRandom } from '@ringledger/base'
import type { TestBroker } from '../../broker-agent-fake.ts'
import { ackRequest, pop, popLeader, poppedIn, popRequest, send } from './pop-client-fake.ts'
import { BATCH_INTERVAL_MS } from './records/group-commit.ts'

const MESSAGES = 80
const STEPS = 300

/**
 * Many pops and acknowledgements are in progress. The log takes them together, rejects some, or
 * loses those that have not committed when the leader changes.
 */
class PopsAtOnce {
  readonly #broker: TestBroker
  readonly #random: () => number
  readonly #done = new Set<string>()
  #pops: number[] = []
  #acks: { opaque: number; text: string }[] = []
  #term = 1

  constructor(broker: TestBroker, seed: number) {
    this.#broker = broker
    this.#random = seededRandom(seed)
  }

  run(): void {
    const { port } = this.#broker
    assert.deepEqual(pop(this.#broker), [], 'creates the group')
    for (let sent = 0; sent < MESSAGES; sent++) send(this.#broker, `m${sent}`)
    port.autoCommit = false
    for (let step = 0; step < STEPS; step++) this.#step()
    port.failWith = () => undefined
    port.autoCommit = true
    port.commit()
    this.#finish()
    const all = Array.from({ length: MESSAGES }, (_, sent) => `m${sent}`)
    const missing = all.filter((text) => !this.#done.has(text))
    assert.deepEqual(missing, [])
  }

  #step(): void {
    const broker = this.#broker
    const { port } = broker
    const choice = this.#random()
    port.failWith = () => (this.#random() < 0.2 ? 'BUSY' : undefined)
    if (choice < 0.4) {
      const maxMsgNums = String(1 + Math.floor(this.#random() * 4))
      this.#pops.push(broker.post(popRequest({ maxMsgNums, invisibleTime: '60000' })))
    } else if (choice < 0.6) port.commit()
    else if (choice < 0.97) {
      broker.clock.advance(BATCH_INTERVAL_MS / 2)
      broker.agent.duty()
    } else this.#changeLeader()
    this.#takeResponses()
  }

  #takeResponses(): void {
    const broker = this.#broker
    this.#pops = this.#pops.filter((opaque) => {
      const response = broker.responseFor(opaque)
      if (response?.code !== 0) return response === undefined
      for (const message of poppedIn(response)) {
        if (this.#random() < 0.5) continue
        this.#acks.push({ opaque: broker.post(ackRequest(message)), text: message.text })
      }
      return false
    })
    this.#acks = this.#acks.filter(({ opaque, text }) => {
      const response = broker.responseFor(opaque)
      if (response?.code === 0) this.#done.add(text)
      return response === undefined
    })
  }

  #changeLeader(): void {
    const broker = this.#broker
    const { port } = broker
    port.failWith = () => undefined
    if (this.#random() < 0.5) port.abort('LEADERSHIP_LOST')
    else port.commit()
    broker.follow(++this.#term)
    this.#takeResponses()
    port.autoCommit = true
    if (this.#random() < 0.5) broker.restart(this.#random() < 0.5)
    broker.lead(++this.#term)
    broker.connect(1)
    port.autoCommit = false
    this.#pops = []
    this.#acks = []
  }

  /** All that is left returns, and is acknowledged. */
  #finish(): void {
    const broker = this.#broker
    broker.run()
    this.#takeResponses()
    for (let quiet = 0; quiet < 3;) {
      broker.advance(60_000)
      const messages = pop(broker)
      quiet = messages.length === 0 ? quiet + 1 : 0
      for (const message of messages) {
        assert.equal(broker.request(ackRequest(message))?.code, 0)
        this.#done.add(message.text)
      }
    }
  }
}

for (const seed of [11, 17, 21, 24]) {
  test(`concurrent pops, failed writes and failovers: nothing is lost (${seed})`, (t) => {
    new PopsAtOnce(popLeader(t, {}, 1), seed).run()
  })
}
