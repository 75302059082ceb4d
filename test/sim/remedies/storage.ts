/** What the cases do to the disks and the bucket of broker-a. */
import { ledgerSettingsOf } from '../../../packages/broker/src/settings/ledger-settings.ts'
import { writeNewGroup } from '../../../packages/io/src/backup/restore-log.ts'
import { planRestore, readBackup } from '../../../packages/tier/src/index.ts'
import {
  FakeObjectStore,
  type FakeStoreOptions,
} from '../../../packages/tier/src/objects/object-store-fake.ts'
import { awaitNoProblem } from '../broker/environment.ts'
import type { SimNode } from '../broker/node.ts'
import { CLUSTER } from '../model/script.ts'
import { HOUR_MS, SEGMENT_BYTES } from '../model/setup.ts'
import { TOPIC } from './applications.ts'
import type { Drill } from './drill.ts'

export interface TroubledBucket {
  readonly objects: Map<string, Buffer>
  faultOf: FakeStoreOptions['faultOf']
}

export const WORKS = () => undefined

/** Restarts the replicas, which then meet the faults that the case sets. */
export async function troubleBucket({ broker }: Drill): Promise<TroubledBucket> {
  const { objects } = broker.bucket.connect()
  const bucket: TroubledBucket = { objects, faultOf: WORKS }
  const wait = () => broker.loop.pass(0)
  broker.bucket.connect = () =>
    new FakeObjectStore({ objects, wait, faultOf: (...request) => bucket.faultOf(...request) })
  await broker.failOver('power')
  return bucket
}

export function packsIn({ objects }: TroubledBucket): string[] {
  return [...objects.keys()].filter((key) => key.endsWith('.pack'))
}

/** The backlog is consumed first, because a history begins with the next message. */
export async function keepHistory(drill: Drill): Promise<void> {
  await drill.consumer.consume()
  await drill.mqadmin(
    `updateTopic -c ${CLUSTER} -t ${TOPIC} -r 2 -w 2 -a +tiered.retention.time=90d`,
  )
}

/** Other traffic pushes all earlier entries off the witness. */
export function sendFiller({ producer, broker }: Drill): Promise<void> {
  return producer.send(broker, 20, { topic: 'Filler', sizeBytes: 3_000 })
}

/** Days pass. The result waits until retention has deleted all that the log had before. */
export async function expireLog(drill: Drill): Promise<() => Promise<void>> {
  const position = drill.leader.store.dispatchedPosition
  const isBlocked = () => drill.leader.store.state.snapshotPosition < position + SEGMENT_BYTES
  while (isBlocked()) await sendFiller(drill)
  drill.cluster.age(80 * HOUR_MS)
  return () =>
    awaitNoProblem(drill.cluster.loop, () => {
      const late = drill.broker.nodes.find(({ store }) => store.logFirstPosition < position)
      return late && `retention has stopped on ${late.name}`
    })
}

/** The replica stays down. */
export function loseDisk(drill: Drill, node: SimNode): void {
  drill.kill(node)
  node.disk = node.newDisk()
  drill.broker.network.diskReplaced(node.number)
}

/** A backlog that only the bucket has. */
export async function archiveBacklog(drill: Drill): Promise<TroubledBucket> {
  const bucket = await troubleBucket(drill)
  await keepHistory(drill)
  await drill.producer.send(drill.broker, 6)
  await (await expireLog(drill))()
  await drill.broker.failOver('power')
  return bucket
}

/** Replaces the only replica with a restore of its backup. Resolves with the predecessor's id. */
export async function restoreFromBucket(
  drill: Drill,
  bucket: TroubledBucket,
  beforeStart = () => {},
): Promise<string> {
  await drill.pass(5_000)
  const { leader, broker } = drill
  const [groupId] = packsIn(bucket)[0].split('/')
  const store = broker.bucket.connect()
  loseDisk(drill, leader)
  const log = readBackup(store, await planRestore(store, `${groupId}/`))
  await writeNewGroup(ledgerSettingsOf(leader.settings).store, log, leader.disk)
  beforeStart()
  leader.hasBadDerivedFiles = true
  leader.start()
  await broker.settle()
  return groupId
}
