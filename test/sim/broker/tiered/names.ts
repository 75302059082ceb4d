/** The topics, consumer groups and users of the clients that work with history. */
import { type Credentials, dlqTopicOf } from '@ringledger/protocol'
import { PASSING } from '../history.ts'
import type { Scenario } from '../settings.ts'

export const Group = {
  /** Pulls, and sends messages back. */
  PULL: 'Lagging',
  POP: 'Slow',
  GRPC: 'Remote',
  /** Its dead letters have a history. */
  DEAD: 'Archive',
  /** Its offsets are reset. */
  RESET: 'Rewinding',
  /** Pops during an outage. */
  DRILL: 'Waiting',
} as const
export const HISTORY_USER: Credentials = { accessKey: 'permitted', secretKey: 'permitted-password' }
/** Has no permission for a topic with a history. */
export const DENIED_USER: Credentials = { accessKey: 'rejected', secretKey: 'rejected-password' }

export interface Topics {
  /** Always has a history, with periods that outlast the run. */
  readonly kept: string
  /** Always has a history, with periods that end during the run. */
  readonly brief: string
  /** Gets and loses its history, and is purged and deleted. */
  readonly fickle: string
  readonly dead: string
  /** Never has a history. */
  readonly local: string
}

/** Each broker group has its own, so that a gRPC call stays there. */
export function topicsOf({ group }: Scenario): Topics {
  return {
    kept: `Kept${group}`,
    brief: `Brief${group}`,
    fickle: `${PASSING}Fickle${group}`,
    dead: dlqTopicOf(Group.DEAD),
    local: `Local${group}`,
  }
}
