/**
 * Marks topics as ordered. `mqadmin updateOrderConf` updates only the name servers; brokers get the
 * list in the response to every registration.
 */
import type { BrokerService } from '../context/broker-service.ts'
import type { Needs } from '../context/context.ts'

export class OrderTopics implements BrokerService {
  readonly runsOn = 'leader'
  readonly #context: Needs<'changes' | 'topics'>
  #listed: readonly string[] = []

  constructor(context: Needs<'changes' | 'topics'>) {
    this.#context = context
  }

  /** A name server lists these topics; some may not exist here. */
  onListed(topics: readonly string[]): void {
    this.#listed = topics
  }

  get nextMs(): number {
    return this.#listed.length === 0 ? Number.POSITIVE_INFINITY : 0
  }

  duty(): boolean {
    const { topics, changes } = this.#context
    const listed = this.#listed
    this.#listed = []
    let hasChanged = false
    for (const topic of listed) {
      const config = topics.get(topic)
      if (config === undefined || config.order) continue
      // A change that fails is made after the next registration.
      changes.propose({ kind: 'topic', config: { ...config, order: true } }, () => {})
      hasChanged = true
    }
    return hasChanged
  }
}
