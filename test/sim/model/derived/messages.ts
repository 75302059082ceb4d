/** The messages of a script, which both the lanes and the readers consume. */
import { ensure } from '../../failure.ts'
import type { Broker } from '../cluster.ts'
import type { Verdict } from './consumer.ts'

export interface Message {
  readonly name: string
  readonly offsetMsgId: string
  readonly broker: Broker
  readonly queueId: number
  /** The value of its property `lane`. */
  readonly mark: string | undefined
  /** It passes the consumers' filter. */
  readonly isWanted: boolean
  /** Its place in the queue is not known. */
  readonly isDelayed: boolean
  /** Retention may have deleted it. */
  mayBeExpired: boolean
  /** There has been a failover since its send. */
  mayRepeat: boolean
}

export function entryOf<Entry>(
  table: ReadonlyMap<string, Entry>,
  name: string,
  who: string,
): Entry {
  const entry = table.get(name)
  ensure(entry !== undefined, `${who} gets ${name}, which is not for it`)
  return entry
}

/** A consumer misbehaves with every second message, and twice at most. */
export function verdictOn({ name }: Message, conduct: string, deliveries: number): Verdict {
  return Number(name.slice(1)) % 2 === 1 && deliveries <= 2 ? (conduct as Verdict) : 'ack'
}

export function namesOf(entries: readonly { readonly message: Message }[]): string {
  return `[${entries.map(({ message }) => message.name)}]`
}
