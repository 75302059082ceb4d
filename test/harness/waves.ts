/** Sends named waves of messages to the present leader, for tests whose subject is the consumer. */
import { Admin } from '../../packages/mqadmin/src/client/admin.ts'
import { sendTo } from '../../packages/mqadmin/src/queries/send.ts'
import type { Owner } from './client-test.ts'
import type { Cluster } from './cluster.ts'

export class WaveSender {
  readonly #cluster: Cluster
  readonly #admin: Admin

  constructor(owner: Owner, cluster: Cluster) {
    this.#cluster = cluster
    this.#admin = new Admin(
      { addresses: [cluster.nameServer], source: 'option' },
      { timeoutMs: 120_000 },
    )
    owner.after(async () => this.#admin.close())
  }

  /** Returns their keys, `wave-0` and so on. The even ones go to queue 0, and the others to 1. */
  async send(topic: string, wave: string, count: number, properties = {}): Promise<string[]> {
    const cluster = this.#cluster
    const leader = { broker: cluster.name, address: cluster.addressOf(await cluster.leader()) }
    const keys = Array.from({ length: count }, (_, at) => `${wave}-${at}`)
    for (const [at, key] of keys.entries()) {
      await sendTo(this.#admin, leader, {
        ...{ topic, queueId: at % 2, bornTimestampMs: Date.now(), flag: 0, body: Buffer.from(key) },
        properties: new Map(Object.entries({ KEYS: key, TAGS: 'T', ...properties })),
      })
    }
    return keys
  }
}

/** After one failure, the others must not be left waiting for a cluster that has stopped. */
export async function forAll<Item>(
  items: readonly Item[],
  run: (item: Item) => Promise<unknown>,
): Promise<void> {
  const runs = items.map(run)
  await Promise.allSettled(runs)
  await Promise.all(runs)
}
