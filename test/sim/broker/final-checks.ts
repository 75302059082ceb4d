/** What must hold on every replica once all have applied the same log. */
import type { BrokerStore } from '../../../packages/store/src/store/broker-store.ts'
import { ensure } from '../failure.ts'
import { type History, QUEUE_IDS, Topic, type Unit } from './history.ts'

/** Tables and ends of queues as lines, which must be the same on all replicas. */
function linesOf({ state, queues }: BrokerStore): string[] {
  const { topics, groups, offsets, delayOffsets } = state.content()
  const { users, acls } = state.access
  const rows: unknown[] = [...topics, ...groups, ...offsets, ...delayOffsets, ...users, ...acls]
  queues.forEachQueue(({ topic, queueId, maxOffset }) => {
    if (maxOffset > 0) rows.push(['end of queue', topic, queueId, maxOffset])
  })
  return rows.map((row) => JSON.stringify(row))
}

export function checkSameState(stores: ReadonlyMap<string, BrokerStore>): void {
  const all = [...stores].map(([name, store]) => ({ name, lines: new Set(linesOf(store)) }))
  for (const one of all) {
    for (const other of all) {
      const [line] = one.lines.difference(other.lines)
      ensure(line === undefined, `${one.name} has ${line}, and ${other.name} has not`)
    }
  }
}

/** Returns the check that a restored store has all that `original` has now. */
export function checkRestoredState(original: BrokerStore): (restored: BrokerStore) => void {
  // The broker's own topics and consumer groups continue, and lite topics expire.
  // docs/operate/grpc.md: "A lite topic whose messages retention has deleted also expires"
  const lines = linesOf(original).filter((line) => !/RMQ_SYS|rmq_sys|%LMQ%/.test(line))
  return (restored) => {
    const [line] = new Set(lines).difference(new Set(linesOf(restored)))
    ensure(line === undefined, `the store from the bucket lacks ${line}`)
  }
}

/** Names a corrupt unit that the replica has not repaired yet. */
export function unrepairedIn(
  store: BrokerStore,
  history: History,
  corrupt: ReadonlySet<Unit>,
): string | undefined {
  const found = { physicalOffset: 0, sizeBytes: 0, tagsCode: 0 }
  const wrong = history.allUnits().find(({ topic, unit }) => {
    if (!corrupt.has(unit)) return false
    if (!store.queues.find(topic, unit.queueId)?.unitAt(unit.queueOffset, found)) return true
    return (
      found.physicalOffset !== unit.position ||
      found.sizeBytes !== unit.sizeBytes ||
      found.tagsCode !== unit.tagsCode
    )
  })
  return wrong && `offset ${wrong.unit.queueOffset} of ${wrong.topic} is never repaired`
}

/** Every message that the replica has is found by its unique key and by its keys. */
export function checkIndex(name: string, store: BrokerStore, history: History): void {
  for (const topic of Object.values(Topic)) {
    for (const { position, sent } of QUEUE_IDS.flatMap((id) => history.unitsOf(topic, id))) {
      // docs/concepts/overview.md: "expired segments are deleted, consumed or not"
      if (position < store.logFirstPosition) continue
      for (const key of [sent?.properties.UNIQ_KEY, sent?.properties.KEYS]) {
        if (key === undefined) continue
        const found = store.index.query(topic, key, 1_000, 0, Number.MAX_SAFE_INTEGER)
        ensure(found.includes(position), `the index of ${name} lacks the key ${key}`)
      }
    }
  }
}
