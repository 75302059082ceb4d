/**
 * A load that continues when leadership moves. When its broker rejects a message or a connection
 * ends, it turns to the next one, with a pause of 5 ms after each round.
 */
import { setTimeout } from 'node:timers/promises'
import type { Cluster } from '../../../test/harness/cluster.ts'
import { Acknowledgements } from '../../../test/load/acknowledgements.ts'
import { failureText, SendLoad, type SendLoadOptions } from '../send-load.ts'
import { TOPIC } from './group.ts'
import { sendTemplates } from './send-connection.ts'

const ENDLESS = { connections: 4, warmupSeconds: 0, seconds: 24 * 3600 }
const BODY_BYTES = 1024
const ROUND_PAUSE_MS = 5

type Pace = Pick<SendLoadOptions, 'rate' | 'window'>

export class FollowingLoad extends Acknowledgements {
  readonly #brokers: readonly string[]
  readonly #running: Promise<void>
  #at: number
  #current: SendLoad | undefined
  #isEnded = false

  constructor(cluster: Cluster, leader: string, pace: Pace) {
    super()
    this.#brokers = cluster.ids.map((id) => cluster.addressOf(id))
    this.#at = cluster.ids.indexOf(leader)
    this.#running = this.#run(pace)
  }

  /** Sends to this broker from now on, as a client does after it has refreshed its route. */
  turnTo(address: string): void {
    if (address === this.#brokers[this.#at]) return
    this.#at = this.#brokers.indexOf(address)
    this.#current?.abort()
  }

  async end(): Promise<void> {
    this.#isEnded = true
    this.#current?.abort()
    await this.#running
  }

  async #run(pace: Pace): Promise<void> {
    const templates = sendTemplates(TOPIC, BODY_BYTES)
    let failures = 0
    while (!this.#isEnded) {
      const at = this.#at
      let failure: string | undefined
      const onResponse = (code: number, remark: string, nowMs: number): void => {
        if (code !== 0) {
          failure = failureText(code, remark)
          this.#current?.abort()
          return
        }
        failures = 0
        this.acknowledge(nowMs)
      }
      const address = this.#brokers[at] as string
      this.#current = new SendLoad({ ...ENDLESS, ...pace, address, templates, onResponse })
      await this.#current.run().catch((error: NodeJS.ErrnoException) => {
        failure = `no connection: ${error.code ?? error.message}`
      })
      if (failure === undefined) continue
      this.fail(failure)
      if (this.#at === at) this.#at = (at + 1) % this.#brokers.length
      if (++failures % this.#brokers.length === 0) await setTimeout(ROUND_PAUSE_MS)
    }
  }
}
