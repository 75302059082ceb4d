/** What this area sees of the others. It has no door, because no area builds on it. */

import type { AccessDoor } from '../access/door.ts'
import type { BrokerContext, HandlerOf } from '../common/context/context.ts'
import type { AnyHandlerOf, SlicedHandlerOf } from '../common/context/sliced-requests.ts'
import type { ConsumingDoor } from '../consuming/door.ts'
import type { ProducingDoor } from '../producing/door.ts'
import type { StorageDoor } from '../storage/door.ts'

export type AdminContext = BrokerContext & AccessDoor & ConsumingDoor & StorageDoor & ProducingDoor

type Name = keyof AdminContext
export type Needs<Part extends Name> = Pick<AdminContext, Part>
export type Handler<Part extends Name = Name> = HandlerOf<Needs<Part>>
export type SlicedHandler<Part extends Name = Name> = SlicedHandlerOf<Needs<Part>>
export type AnyHandler = AnyHandlerOf<AdminContext>
