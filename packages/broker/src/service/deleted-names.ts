/**
 * Clears the tables that have no service of their own when a topic or consumer group is deleted.
 * Invariant: on every replica, a new one of that name inherits only the connected clients.
 */
import type { StateRecord } from '@ringledger/store/state'
import type { BrokerService } from './common/context/broker-service.ts'
import { isLiteQueue } from './common/topics/lite-names.ts'
import type { Needs } from './consuming/context.ts'

type Context = Needs<'consumers' | 'priorityOrder' | 'stats'>

export class DeletedNames implements BrokerService {
  readonly runsOn = 'every node'
  readonly nextMs: number = Number.POSITIVE_INFINITY
  readonly #context: Context

  constructor(context: Context) {
    this.#context = context
  }

  duty(): boolean {
    return false
  }

  onRecord(record: StateRecord): void {
    const { consumers, priorityOrder, stats } = this.#context
    if (record.kind === 'deleteGroup') {
      for (const table of [consumers, priorityOrder, stats]) table.forgetGroup(record.group)
    }
    // Lite topics expire in large numbers, and these tables know them only by their parent.
    if (record.kind === 'deleteTopic' && !isLiteQueue(record.topic)) {
      for (const table of [consumers, priorityOrder, stats]) table.forgetTopic(record.topic)
    }
  }
}
