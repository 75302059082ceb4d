/** The shop's topics and consumer groups, for its processes and its tests alike. */
import type { Declarations } from 'ringledger/messaging'

export const declarations = {
  topics: {
    'shop-orders': { deduplicate: true },
    'shop-mails': { deduplicate: true },
    'shop-reports': { deduplicate: true, queues: 1 },
  },
  groups: {
    'shop-billing': { order: 'key' },
    'shop-mailer': { retries: 2, retryDelaysMs: [10_000, 600_000] },
    'shop-reporter': {},
    'shop-search': {},
  },
} satisfies Declarations

export interface OrderEvent {
  readonly order: string
  readonly step: 'placed' | 'paid'
  readonly email: string
  /** When an unpaid order gets its reminder. */
  readonly dueMs: number
}

export interface Mail {
  readonly to: string
  readonly subject: string
}
