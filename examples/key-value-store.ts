/** A replicated key-value store. `register.ts` runs three replicas of it. */
import { deserialize, serialize } from 'node:v8'
import type { LedgerOptions, ReplicatedStateMachine } from '@ringledger/engine'
import { openStateMachine } from '@ringledger/engine'

/** With `expected` it is a compare-and-set. The result is the previous value, or '' for none. */
export type Put = { key: string; value: string; expected?: string }
export type Store = ReplicatedStateMachine<Put, string> & { get(key: string): Promise<string> }

export async function openStore(options: LedgerOptions): Promise<Store> {
  let values = new Map<string, string>()
  const machine = await openStateMachine(options, {
    apply({ key, value, expected }: Put) {
      const previous = values.get(key) ?? ''
      if (expected === undefined || expected === previous) values.set(key, value)
      return previous
    },
    snapshot: () => serialize(values),
    restore(snapshot) {
      values = deserialize(snapshot)
    },
  })
  return Object.assign(machine, { get: (key: string) => machine.read(() => values.get(key) ?? '') })
}
