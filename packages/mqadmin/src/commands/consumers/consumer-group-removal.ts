/** deleteSubGroup and skipAccumulatedMessage: delete a consumer group, or skip its backlog. */

import { pushAll } from '@ringledger/base'
import {
  dlqTopicOf,
  pendingQueuesIn,
  RequestCode,
  ResponseCode,
  retryTopicOf,
} from '@ringledger/protocol'
import type { Admin } from '../../client/admin.ts'
import { changeBrokers, changeEach, changeInSteps, type OnDone } from '../../client/change.ts'
import { type AdminCommand, ON_BROKERS, OPTION, trueOrFalse } from '../../client/command.ts'
import { type AdminError, RejectedError } from '../../client/errors.ts'
import { answerOf, factOrDenial } from '../../client/fact.ts'
import { amount } from '../../client/text.ts'
import {
  accountsAt,
  countAtEach,
  countsByGroup,
  type SkippedCounts,
  skippedView,
  totalsOf,
} from '../../queries/accounting.ts'
import {
  announceLosses,
  deletionWarnings,
  LOSS_OPTIONS,
  type LossOptions,
} from '../../queries/loss-warning.ts'
import { leadersOf, respondingAddresses, routeOf, routesAtEach } from '../../queries/queries.ts'
import { type Patience, retryCheck } from '../../scaling/patience.ts'
import { SAMPLE_INTERVAL_MS } from '../../scaling/progress.ts'
import { deleteRoutes } from '../topics/topic-change.ts'
import { resetOffsetByTime } from './consumer-group-change.ts'
import { DROP_RETRIES } from './reset-retries.ts'

interface DeleteOptions extends LossOptions {
  readonly groupName: string
  readonly brokerAddr?: string
  readonly clusterName?: string
  readonly removeOffset?: boolean
  readonly force?: boolean
}

/** The request of a consumer that has just stopped may arrive this late. */
const LAST_REQUEST_MS = 2_000

/** A leader needs up to 60 s to be sure that consumers without heartbeats have stopped. */
function forStoppedConsumers(): Patience {
  const startMs = performance.now()
  const mayPass = (error: AdminError): boolean => {
    if (!(error instanceof RejectedError) || error.ext.mayEnd !== 'true') return false
    // A consumer that has made a request since the command began still runs.
    const silentMs = Number(error.ext.silentMs ?? Number.POSITIVE_INFINITY)
    return silentMs + LAST_REQUEST_MS >= performance.now() - startMs
  }
  return { limitMs: 65_000, pauseMs: SAMPLE_INTERVAL_MS, mayPass }
}

export const deleteSubGroup: AdminCommand<DeleteOptions> = {
  name: 'deleteSubGroup',
  summary: 'Delete a consumer group; with -c also its retry topic and dead-letter queue.',
  options: [
    OPTION.group,
    ...ON_BROKERS,
    {
      flags: '-r, --removeOffset <flag>',
      description: 'true: also delete its offsets (default: false)',
      parse: trueOrFalse,
    },
    {
      flags: '--force',
      description: 'even while its consumers run, which create it again with default settings',
    },
    ...LOSS_OPTIONS,
  ],
  example: 'deleteSubGroup -c RaftCluster -g my_group -r true',
  async run(admin, options, progress) {
    const { groupName, clusterName, removeOffset = false, force = false } = options
    const targets = await leadersOf(admin, options)
    const { counts, uncounted } = await unconsumedOf(admin, targets, options)
    const skipped = skippedView(counts, undefined, uncounted)
    const losses = skippedView(counts, undefined, uncounted, 'this would skip').json.warnings ?? []
    if (clusterName !== undefined) {
      pushAll(losses, await deletionWarnings(admin, targets, dlqTopicOf(groupName), options))
    }
    const patience = forStoppedConsumers()
    const patiently = <Result>(ask: () => Promise<Result>): Promise<Result> =>
      progress ? retryCheck(ask, progress, patience) : ask()
    if (options.dryRun === true) {
      const obstacle = await obstacleAt(admin, targets, options)
      if (obstacle !== undefined) losses.push(obstacle.message)
    } else if (targets.length > 1) {
      // A rejection at the last broker group must not leave the others without the consumer group.
      await patiently(async () => {
        const obstacle = await obstacleAt(admin, targets, options)
        if (obstacle !== undefined) throw obstacle
      })
    }
    const deadLetters =
      clusterName === undefined ? 0 : await deadLettersOf(admin, targets, groupName)
    const preview = announceLosses(losses, options, progress, {
      skipped: skipped.json.skipped,
      uncounted,
      deadLetters,
    })
    if (preview !== undefined) return preview
    // RocketMQ 4 uses a different field name.
    const ext = { groupName, cleanOffset: removeOffset, removeOffset, ...(force && { force }) }
    const request = { code: RequestCode.DELETE_SUBSCRIPTIONGROUP, ext }
    await changeEach(targets, (address) => patiently(() => admin.invokeBroker(address, request)))
    const { topics, kept } = await changeInSteps((done) => {
      done(`deleted ${groupName} on ${targets.join(', ')}`)
      return deleteOwnTopics(admin, targets, options, done)
    })
    const also = topics.length === 0 ? '' : `, and ${topics.join(' and ')}`
    const letters =
      deadLetters === 0 ? '' : ` with ${amount(deadLetters, 'dead letter', 'dead letters')}`
    const text = `deleted the consumer group ${groupName} (${targets.join(', ')})${also}${letters}${kept}`
    return {
      json: {
        groupName,
        brokers: targets,
        topics,
        ...(deadLetters > 0 && { deadLetters }),
        ...skipped.json,
      },
      sections: [{ kind: 'text', text }, ...skipped.sections],
    }
  },
}

/** The first broker's reason to reject the deletion. The deletion itself reports other failures. */
async function obstacleAt(
  admin: Admin,
  addresses: readonly string[],
  { groupName: consumerGroup, force = false }: DeleteOptions,
): Promise<AdminError | undefined> {
  const ext = { consumerGroup, checkDeletion: true, force }
  const request = { code: RequestCode.GET_CONSUMER_CONNECTION_LIST, ext }
  const facts = await Promise.all(
    addresses.map((address) => factOrDenial(admin.invokeBroker(address, request))),
  )
  return facts
    .flatMap((fact) => (fact.kind === 'rejected' ? fact.error : []))
    .find(
      (error) => error instanceof RejectedError && error.code === ResponseCode.INVALID_PARAMETER,
    )
}

async function deleteOwnTopics(
  admin: Admin,
  leaders: readonly string[],
  { groupName, clusterName }: DeleteOptions,
  done: OnDone,
): Promise<{ topics: string[]; kept: string }> {
  const topics: string[] = []
  let kept = ''
  if (clusterName === undefined) return { topics, kept }
  for (const topic of [retryTopicOf(groupName), dlqTopicOf(groupName)]) {
    if ((await routesAtEach(admin, topic)).length === 0) continue
    try {
      await changeBrokers(admin, leaders, {
        code: RequestCode.DELETE_TOPIC_IN_BROKER,
        ext: { topic },
      })
      done(`deleted ${topic} on ${leaders.join(', ')}`)
      topics.push(topic)
    } catch (error) {
      // The name is also that of another consumer group's POP retry topic.
      const reason = /the topic \S+ is kept: [^.]*/.exec(String(error))
      if (reason === null) throw error
      kept = `; ${reason[0]}`
    }
  }
  await deleteRoutes(admin, clusterName, topics)
  return { topics, kept }
}

async function deadLettersOf(
  admin: Admin,
  addresses: readonly string[],
  group: string,
): Promise<number> {
  const request = { code: RequestCode.GET_DEAD_LETTERS, ext: { group } }
  let total = 0
  for (const address of addresses) {
    const response = answerOf(await factOrDenial(admin.invokeBroker(address, request)))
    for (const { count } of response === undefined ? [] : pendingQueuesIn(response.body))
      total += count
  }
  return total
}

/** With its offsets kept, a consumer group of that name resumes, and loses only its retry topic. */
async function unconsumedOf(
  admin: Admin,
  addresses: readonly string[],
  { groupName: group, clusterName, removeOffset }: DeleteOptions,
): Promise<SkippedCounts> {
  const { answers, uncounted } = await countAtEach(addresses, (address) =>
    accountsAt(admin, { broker: address, address }, group),
  )
  const lost = answers.flat().filter((one) => {
    const isDeleted = clusterName !== undefined && one.topic === retryTopicOf(group)
    return isDeleted || (removeOffset === true && one.isSubscribed)
  })
  const { stranded, isUpperBound } = totalsOf(lost)
  const messages = lost.reduce((sum, one) => sum + one.waiting, stranded)
  return { counts: [{ group, messages, isUpperBound }], uncounted }
}

interface SkipOptions extends LossOptions {
  readonly group: string
  readonly topic: string
  readonly cluster?: string
  readonly dropRetries?: boolean
}

export const skipAccumulatedMessage: AdminCommand<SkipOptions> = {
  name: 'skipAccumulatedMessage',
  summary: 'Skip the current backlog of a consumer group.',
  options: [
    { flags: '-g, --group <group>', description: 'consumer group name', required: true },
    OPTION.topic,
    { flags: '-c, --cluster <cluster>', description: 'on the brokers of this cluster' },
    DROP_RETRIES,
    ...LOSS_OPTIONS,
    { flags: '-f, --force <flag>', description: 'has no effect', parse: trueOrFalse },
  ],
  example: 'skipAccumulatedMessage -g my_group -t TopicTest',
  async run(admin, options) {
    const { group, topic, dryRun, dropRetries } = options
    if (dryRun !== true)
      return await resetOffsetByTime.run(admin, {
        ...options,
        timestamp: END_OF_QUEUE,
        mustExist: true,
      })
    const addresses = respondingAddresses((await routeOf(admin, topic)).brokers)
    const { counts, uncounted } = await countsByGroup(
      admin,
      addresses,
      topic,
      (row) => (dropRetries ? row.waiting : row.backlog) ?? 0,
    )
    const skipped = counts.filter((one) => one.group === group)
    const { warnings = [] } = skippedView(skipped, topic, uncounted, 'this would skip').json
    return announceLosses(warnings, options, undefined, { skipped, uncounted })!
  },
}

/** The timestamp that means the end of the queue. */
const END_OF_QUEUE = -1
