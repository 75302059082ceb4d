/** The tables of this area. Invariant: other areas see only what `door.ts` offers of them. */

import type { AccessDoor } from '../access/door.ts'
import type { BrokerContext, HandlerOf } from '../common/context/context.ts'
import type { AnyHandlerOf, SlicedHandlerOf } from '../common/context/sliced-requests.ts'
import type { ConsumingDoor } from '../consuming/door.ts'
import type { StorageDoor } from '../storage/door.ts'
import type { TimerRecalls } from './timers/timer-recalls.ts'

export interface ProducingContext extends BrokerContext, AccessDoor, ConsumingDoor, StorageDoor {
  readonly recalls: TimerRecalls
}

type Name = keyof ProducingContext
export type Needs<Part extends Name> = Pick<ProducingContext, Part>
export type Handler<Part extends Name = Name> = HandlerOf<Needs<Part>>
export type SlicedHandler<Part extends Name = Name> = SlicedHandlerOf<Needs<Part>>
export type AnyHandler = AnyHandlerOf<ProducingContext>
