/** What keeps the log: the oldest unfinished message of each consumer group and of each mover. */

import type { RetentionHolder } from '@ringledger/protocol'
import type { Steps } from '../../common/context/sliced-requests.ts'

export type Holder = Pick<RetentionHolder, 'kind' | 'group' | 'topic'>

/** The holder needs the log from this position on. */
export type OnHold = (position: number, holder: Holder) => void

/** A service of the leader that copies its pending messages out of `Retention.blocked`. */
export interface Mover {
  /** An original is held until its copy has committed. */
  forEachHold(hold: OnHold): Steps
}
