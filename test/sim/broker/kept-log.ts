/** Lets segments expire during faults, and checks that a slow consumer group keeps its own. */
import { join } from 'node:path'
import { RequestCode } from '@ringledger/protocol'
import { existingPopRetryTopics } from '../../../packages/broker/src/service/common/topics/pop-retry-topics.ts'
import type { StateRecord } from '../../../packages/store/src/state.ts'
import { SimClient } from '../clients/client.ts'
import { ensure } from '../failure.ts'
import { pullRequest } from '../requests.ts'
import type { Environment } from './environment.ts'
import { PASSING, QUEUE_IDS, Topic } from './history.ts'
import type { SimNode } from './node.ts'
import { hasDefaultRetention } from './retention-modes.ts'

const EXPIRED_MS = 80 * 3_600_000
export const SLOW = 'Slow'
/** The consumer groups whose models check for losses. */
const CHECKED_GROUPS = ['G', 'Pull', SLOW]

/** Makes the replica's segments look expired, unless a filling disk deletes them anyway. */
export function backdateSegments(node: SimNode, { scenario }: Environment): void {
  const { disk, settings, store } = node
  if (settings.cleanFileForciblyEnable) return
  // The operator leaves consumer groups with a backlog behind, which would keep the whole log.
  if (node.isServing) releaseHolders(node, (group) => group.startsWith(PASSING))
  const checked = hasDefaultRetention(scenario) && scenario.hasOwnClients ? CHECKED_GROUPS : []
  // docs/operate/full-disk.md: "A consumer group counts from its first offset in a topic"
  if (!checked.every((group) => store?.state.hasOffsets(Topic.MIXED, group))) return
  const directory = settings.storePathDLedgerCommitLog
  const modifiedMs = disk.wallMs() - EXPIRED_MS
  for (const name of disk.list(directory)) disk.setModifiedMs(join(directory, name), modifiedMs)
}

/** Does what the commands do that the leader names. */
export function releaseHolders(
  leader: SimNode | undefined,
  isWanted = (_group: string) => true,
): void {
  const context = leader?.process?.broker?.agent.context
  if (context?.changes.size !== 0) return
  const propose = (record: StateRecord) => context.changes.propose(record, () => {})
  for (const { kind, group, topic } of context.retention.holders) {
    if (kind !== 'consumerGroup' || !isWanted(group)) continue
    if (!group.startsWith(PASSING)) {
      propose({ kind: 'deleteGroup', group, cleanOffset: true })
      continue
    }
    // The operator's model expects its own consumer groups to stay.
    propose({ kind: 'deleteOffsets', group, topics: [topic] })
    for (const name of existingPopRetryTopics(context.store.state, topic, group)) {
      propose({ kind: 'deleteTopic', topic: name })
    }
  }
}

/** A consumer group that stays about half of the log behind. No replica may delete past it. */
export class SlowConsumer {
  readonly #world: Environment
  /** By queue id: the highest offsets that a broker may have stored. */
  readonly #offered = QUEUE_IDS.map(() => 0)

  constructor(world: Environment) {
    this.#world = world
    const client = new SimClient(world, 'slow')
    client.run(() => this.#consume(client))
  }

  async #consume(client: SimClient): Promise<void> {
    const { history } = this.#world
    await client.insist(pullRequest({ consumerGroup: SLOW, topic: Topic.MIXED }))
    while (this.#world.phase === 'trouble') {
      for (const queueId of QUEUE_IDS) {
        const commitOffset = Math.floor(history.endOffsetOf(Topic.MIXED, queueId) / 2)
        this.#check()
        this.#offered[queueId] = Math.max(commitOffset, this.#offered[queueId] ?? 0)
        const ext = { consumerGroup: SLOW, topic: Topic.MIXED, queueId, commitOffset }
        await client.ask({ code: RequestCode.UPDATE_CONSUMER_OFFSET, ext })
      }
      await client.pause(300)
    }
  }

  #check(): void {
    const { history } = this.#world
    for (const [queueId, offset] of this.#offered.entries()) {
      const unit = history.unitAt(Topic.MIXED, queueId, offset)
      ensure(!(unit && history.isDeleted(unit)), `${unit?.sent?.name} is deleted unconsumed`)
    }
  }
}
