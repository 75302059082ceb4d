/** What the other areas may use of sends, timer messages and transactions. */

import type { RequestOrigin } from '../common/context/authorize.ts'
import type { BrokerRequest } from '../common/context/request.ts'
import type { Steps } from '../common/context/sliced-requests.ts'
import type { ProducingContext } from './context.ts'
import { sendMessage } from './send/send.ts'
import type { PendingSend } from './send/send-request.ts'
import { discardTimer, type OnRecalled, type Recall, recall } from './timers/recall.ts'
import type { TimerDelivery } from './timers/timer-delivery.ts'
import { discardAbandoned } from './transactions/abandoned.ts'
import type { Transactions } from './transactions/transactions.ts'

export { pendingMessages } from './pending/system-queues.ts'
export { JointAppend } from './send/joint-append.ts'
export type { PendingSend } from './send/send-request.ts'
export type { StoredSend } from './send/stored-send.ts'
export { readRecallHandle } from './timers/timer-message.ts'

export interface ProducingApi {
  readonly producing: Producing
}

export interface ProducingServices {
  readonly schedule: { start(): void; stop(): void }
  readonly timers: { readonly leading: Pick<TimerDelivery, 'reschedule'> | undefined }
  readonly transactions: Pick<
    Transactions,
    'discard' | 'endTransaction' | 'isChecking' | 'skipTime'
  >
}

/** The operations that need the area's tables. */
export class Producing {
  readonly #context: ProducingContext

  constructor(context: ProducingContext) {
    this.#context = context
  }

  send(pending: PendingSend, origin: RequestOrigin): undefined {
    sendMessage(pending, origin, this.#context)
  }

  recall(wanted: Recall, connectionId: number, onDone: OnRecalled): void {
    recall(wanted, connectionId, this.#context, onDone)
  }

  discardTimer(queueOffset: number): boolean {
    return discardTimer(this.#context, queueOffset)
  }

  discardAbandoned(request: BrokerRequest): Steps<unknown> {
    return discardAbandoned(request, this.#context)
  }
}
