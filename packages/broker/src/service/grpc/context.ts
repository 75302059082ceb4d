/** What this area sees of the others. It has no door, because no area builds on it. */

import type { AccessDoor } from '../access/door.ts'
import type { BrokerContext, HandlerOf } from '../common/context/context.ts'
import type { ConsumingDoor } from '../consuming/door.ts'
import type { ProducingDoor } from '../producing/door.ts'

export type GrpcContext = BrokerContext & AccessDoor & ConsumingDoor & ProducingDoor

type Name = keyof GrpcContext
export type Needs<Part extends Name> = Pick<GrpcContext, Part>
export type Handler<Part extends Name = Name> = HandlerOf<Needs<Part>>
