/** The simulation of brokers seldom has the log reject one of several records in flight. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { seededRandom } from '@ringledger/base'
import { ackRequest, changeTimeRequest, poppedIn, popRequest } from '../pop-client-fake.ts'
import { failOver, keyLeader } from './key-client-fake.ts'

const MESSAGES = 60
const INVISIBLE_MS = 1_000

class RandomConsumers {
  /** Without a successful acknowledgement, in the order of the queue. */
  unacknowledged
  #broker
  #random
  #held = []
  #requests = new Map()
  /** Acknowledgements without a response yet. */
  #doubtful = new Set()
  /** Acknowledged before their timeout. */
  #finished = new Set()

  constructor(t, seed) {
    this.#random = seededRandom(seed)
    this.unacknowledged = Array.from({ length: MESSAGES }, (_, at) => this.#pick('aabcde') + at)
    this.#broker = keyLeader(t, this.unacknowledged.join(' '), { maxKeyOrderMessages: 70 })
  }

  /** Several requests share a batch of records, of which some fail. */
  round() {
    const broker = this.#broker
    broker.port.autoCommit = false
    broker.port.failWith = () => (this.#random() < 0.2 ? 'BUSY' : undefined)
    for (let count = 0; count < 6; count++) {
      if (this.#held.length === 0 || this.#random() < 0.3) this.#pop()
      else this.#settle(...this.#held.splice(this.#random() * this.#held.length, 1))
      if (this.#random() < 0.6) broker.advance(this.#pick([2, 2, 2, 300]))
      broker.agent.services.pop.checkInvariants()
    }
    broker.port.failWith = () => undefined
    broker.port.autoCommit = true
    broker.port.commit()
    broker.advance(2)
    const responses = [...this.#requests].map(([opaque, use]) => [broker.responseFor(opaque), use])
    this.#requests.clear()
    for (const [response, use] of responses) use(response)
    if (this.#random() < 0.15) failOver(broker)
  }

  #pop() {
    const untilMs = this.#broker.clock.monotonicMs() + INVISIBLE_MS
    const request = popRequest({ order: 'true', maxMsgNums: '3', invisibleTime: `${INVISIBLE_MS}` })
    this.#requests.set(this.#broker.post(request), (response) => {
      for (const message of response.code === 0 ? poppedIn(response) : []) {
        const { text } = message
        const first = this.unacknowledged.find(
          (one) => one[0] === text[0] && !this.#doubtful.has(one),
        )
        assert.ok(
          !first || Number(first.slice(1)) >= Number(text.slice(1)),
          `${text} passes ${first}`,
        )
        assert.ok(!this.#finished.has(text), `${text} returns`)
        this.#held.push({ message, untilMs })
      }
    })
  }

  #settle({ message, untilMs }) {
    const broker = this.#broker
    if (this.#random() < 0.3) {
      broker.post(changeTimeRequest(message, this.#pick([1, 500])))
      return
    }
    const { text } = message
    this.#doubtful.add(text)
    this.#requests.set(broker.post(ackRequest(message)), ({ code }) => {
      this.#doubtful.delete(text)
      if (code !== 0) return
      this.unacknowledged = this.unacknowledged.filter((one) => one !== text)
      if (broker.clock.monotonicMs() < untilMs) this.#finished.add(text)
    })
  }

  #pick(values) {
    return values[Math.floor(this.#random() * values.length)]
  }
}

for (let seed = 1; seed <= 6; seed++) {
  test(`only a committed acknowledgement releases a key, whichever records fail (seed ${seed})`, (t) => {
    const consumers = new RandomConsumers(t, seed)
    for (let round = 0; round < 500 && consumers.unacknowledged.length > 0; round++)
      consumers.round()
    assert.deepEqual(consumers.unacknowledged, [])
  })
}
