/** Builds the facts about a replica from the strings that it would send, for tests. */
import { BrokerStatus } from '@ringledger/protocol'
import { type Silence, SilentError } from '../../client/errors.ts'
import { answered } from '../../client/fact.ts'
import type { NodeFacts, Values } from './facts.ts'

type Responses = Pick<NodeFacts, 'status' | 'config'>

export function reporting(status: Values, config: Values = {}): Responses {
  return { status: answered(new BrokerStatus(status)), config: answered(config) }
}

export function silent(silence: Silence = 'notListening'): Responses {
  const fact = { kind: 'silent', error: new SilentError('the broker', silence, silence) } as const
  return { status: fact, config: fact }
}
