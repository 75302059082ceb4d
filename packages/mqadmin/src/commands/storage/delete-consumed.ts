/**
 * deleteConsumedCommitLog: frees the log segments that every consumer group has consumed, before
 * they expire. Invariant: without `--ignoreTopics` and `--yes`, it deletes no unconsumed message.
 */
import { pushAll, shellWord } from '@ringledger/base'
import {
  asJsonObject,
  isDlqTopic,
  parseJsonBody,
  RequestCode,
  SystemTopic,
} from '@ringledger/protocol'
import type { Admin } from '../../client/admin.ts'
import { type AdminCommand, separated } from '../../client/command.ts'
import { AdminError, ExitCode, UsageError } from '../../client/errors.ts'
import { sizeText } from '../../client/text.ts'
import type { TextSink } from '../../client/view.ts'
import { Leaders, NoLeaderError, UnsupportedError } from '../../queries/at-leader.ts'
import { type LossOptions, lossWarnings } from '../../queries/loss-warning.ts'
import { type Broker, clusterBrokers, onlyBrokerGroup } from '../../queries/queries.ts'
import { replicasToChange } from '../cluster/missing-broker-groups.ts'
import { SegmentDeletions } from './segment-deletions.ts'

interface Options extends LossOptions {
  readonly brokerName?: string
  readonly clusterName?: string
  readonly yes?: boolean
  readonly ignoreTopics?: readonly string[]
}

/** The reader of the oldest unconsumed message. An empty field is unknown. */
interface Holder {
  readonly topic: string
  readonly group: string
}

interface Outcome {
  readonly broker: string
  changed: boolean
  holder?: Holder
  /** The size of the consumed segments, by the address of each replica. */
  readonly consumedBytes: Record<string, number>
  readonly warnings: string[]
  readonly failures: string[]
}

export const deleteConsumedCommitLog: AdminCommand<Options> = {
  name: 'deleteConsumedCommitLog',
  summary: 'Delete the log segments that every consumer group has consumed, even if not expired.',
  options: [
    { flags: '--brokerName <name>', description: 'every replica of this broker group' },
    { flags: '-c, --clusterName <cluster>', description: 'every broker of the cluster' },
    {
      flags: '--ignoreTopics <topics>',
      description: 'also delete unconsumed messages of these topics, separated by commas',
      parse: separated,
    },
    { flags: '--dryRun', description: 'only show what would be deleted' },
    {
      flags: '-y, --yes',
      description: 'confirm --ignoreTopics; without it, they are only counted',
    },
  ],
  example: 'deleteConsumedCommitLog -c RaftCluster',
  async run(admin, options, progress) {
    const { brokerName, clusterName } = options
    if (brokerName === undefined && clusterName === undefined) {
      throw new UsageError('specify either --brokerName name (one broker group) or -c cluster')
    }
    const brokers =
      brokerName === undefined
        ? await clusterBrokers(admin, clusterName)
        : [await onlyBrokerGroup(admin, options)]
    const outcomes: Outcome[] = []
    const deletions = new SegmentDeletions(admin, 'consumed', progress)
    for (const broker of brokers) {
      outcomes.push(await free(admin, broker, options, deletions, progress))
    }
    for (const outcome of outcomes) if (outcome.changed) await awaitReplicas(outcome, deletions)
    return {
      json: outcomes,
      sections: [{ kind: 'text', text: outcomes.flatMap(linesOf).join('\n') }],
      exitCode: outcomes.some(({ failures }) => failures.length > 0)
        ? ExitCode.FAILURE
        : ExitCode.OK,
    }
  },
}

/** A broker group or a replica that fails does not keep the others full. */
async function free(
  admin: Admin,
  broker: Broker,
  { ignoreTopics = [], dryRun, yes }: Options,
  deletions: SegmentDeletions,
  progress: TextSink | undefined,
): Promise<Outcome> {
  const { name } = broker
  const outcome: Outcome = {
    broker: name,
    changed: false,
    consumedBytes: {},
    warnings: [],
    failures: [],
  }
  const onError = (error: unknown): undefined => {
    if (!(error instanceof AdminError)) throw error
    const isApache = error instanceof UnsupportedError
    outcome.failures.push(
      isApache ? 'its leader does not run RingLedger' : `not included: ${error.message}`,
    )
    if (!(error instanceof NoLeaderError)) return
    outcome.failures.push(
      'only a leader knows what is consumed. If the disks have no free space at all, remove other files first',
    )
  }
  const query = {
    code: RequestCode.GET_CONSUMED_POSITION,
    ext: { ignoredTopics: ignoreTopics.join() },
  }
  const found = await new Leaders(admin).invoke(name, query).catch(onError)
  if (found === undefined) return outcome
  const { position, holder, unconsumed } = asJsonObject(parseJsonBody(found.body), 'the response')
  if (holder !== undefined) {
    const { topic, group } = asJsonObject(holder, 'the holder')
    outcome.holder = { topic: String(topic), group: String(group) }
  }
  pushAll(outcome.warnings, lossWarnings(name, unconsumed))
  for (const warning of outcome.warnings) progress?.write(`warning: ${warning}\n`)
  const isConfirmed = outcome.warnings.length === 0 || yes === true
  if (!isConfirmed && !dryRun) outcome.failures.push('nothing was deleted; confirm with --yes')
  outcome.changed = isConfirmed && !dryRun
  const ext = { brokerName: name, position: String(position), dryRun: String(!outcome.changed) }
  const request = { code: RequestCode.DELETE_CONSUMED_COMMITLOG, ext }
  const { addresses, unregistered } = await replicasToChange(admin, [broker])
  for (const reason of unregistered.values()) outcome.failures.push(`not included: ${reason}`)
  for (const address of addresses) {
    const response = await deletions.start(address, request).catch(onError)
    if (response !== undefined) outcome.consumedBytes[address] = Number(response.ext.sizeBytes)
  }
  return outcome
}

async function awaitReplicas(
  { consumedBytes, failures }: Outcome,
  deletions: SegmentDeletions,
): Promise<void> {
  for (const address of Object.keys(consumedBytes)) {
    await deletions.wait(address).catch((error: unknown) => {
      if (!(error instanceof AdminError)) throw error
      // A replica that has stopped is no longer deleting.
      Reflect.deleteProperty(consumedBytes, address)
      failures.push(`not included: ${error.message}; it may have deleted a part`)
    })
  }
}

function linesOf({ broker, changed, holder, consumedBytes, failures }: Outcome): string[] {
  const lines = Object.entries(consumedBytes).map(([address, sizeBytes]) => {
    if (sizeBytes === 0) return `${address} has no segment that is completely consumed`
    return `${address} ${changed ? 'is deleting' : 'would delete'} up to ${sizeText(sizeBytes)}`
  })
  if (holder !== undefined) lines.push(`the next segment has ${holderText(holder)}`)
  return [...lines, ...failures].map((line) => `${broker}: ${line}`)
}

function holderText({ topic, group }: Holder): string {
  if (topic === SystemTopic.TRANS_HALF) return 'an open transaction'
  if (topic === '')
    return `messages that ${group} may want, which does not exist here. Create that consumer group, or stop its consumers`
  const otherwise = `To count them and give them up, add the topic: --ignoreTopics ${shellWord(topic)}`
  if (group !== '') return `messages of ${topic} that ${group} has not committed. ${otherwise}`
  if (isDlqTopic(topic)) return `pending dead letters. Resend or discard them. ${otherwise}`
  return `messages of ${topic}, which no consumer group reads. ${otherwise}`
}
