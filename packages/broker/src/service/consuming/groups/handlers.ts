/** The handlers for heartbeats, rebalancing and consumer offsets. */
import type { Handler } from '../context.ts'
import { ASSIGNMENT_HANDLERS } from './members/assignment.ts'
import { CLIENT_HANDLERS } from './members/heartbeat.ts'
import { REBALANCE_HANDLERS } from './members/rebalance.ts'
import { CONSUMER_OFFSET_HANDLERS } from './offsets/consumer-offset.ts'

export const CONSUMER_GROUP_HANDLERS: ReadonlyMap<number, Handler> = new Map([
  ...ASSIGNMENT_HANDLERS,
  ...CLIENT_HANDLERS,
  ...CONSUMER_OFFSET_HANDLERS,
  ...REBALANCE_HANDLERS,
])
