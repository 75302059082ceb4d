/**
 * The group ids whose replicas this name server rejects, saved in its KV configuration. Invariant:
 * a claim applies even if it cannot be saved; the successor repeats it in every registration.
 */
import {
  type EventLog,
  LedgerError,
  parseSuccessions,
  type Succession,
  withEarlierFork,
} from '@ringledger/base'
import { SUPERSEDED_NAMESPACE } from '@ringledger/protocol'
import type { KvConfig } from './kv.ts'

/** Beyond this the oldest is dropped, so that invented ids cannot fill the KV configuration. */
const MAX_GROUP_IDS = 1_000

export class SupersededGroups {
  readonly #kv: KvConfig
  readonly #log: EventLog
  readonly #unsaved = new Map<string, Succession>()

  constructor(kv: KvConfig, log: EventLog) {
    this.#kv = kv
    this.#log = log
  }

  find(groupId: string): Succession | undefined {
    return (
      this.#unsaved.get(groupId) ?? parseSuccessions(this.#kv.get(SUPERSEDED_NAMESPACE, groupId))[0]
    )
  }

  add(brokerName: string, claim: Succession): void {
    const { groupId } = claim
    const known = this.find(groupId)
    const merged = {
      ...withEarlierFork(claim, known ?? claim),
      proof: claim.proof || (known?.proof ?? ''),
    }
    if (known === undefined) {
      this.#log('a group id was superseded', 'namesrv.broker_superseded', { brokerName, groupId })
    }
    try {
      this.#kv.put(SUPERSEDED_NAMESPACE, groupId, JSON.stringify([merged]))
      this.#unsaved.delete(groupId)
      const [oldest = '', ...others] = this.#kv.list(SUPERSEDED_NAMESPACE)?.keys() ?? []
      if (others.length >= MAX_GROUP_IDS) this.#kv.delete(SUPERSEDED_NAMESPACE, oldest)
    } catch (error) {
      if (!(error instanceof LedgerError)) throw error
      if (this.#unsaved.size >= MAX_GROUP_IDS) this.#unsaved.clear()
      this.#unsaved.set(groupId, merged)
      if (known !== undefined) return
      const fields = { brokerName, reason: error.message }
      this.#log('saving a superseded group id failed', 'namesrv.save_failed', fields)
    }
  }
}
