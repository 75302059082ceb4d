/** Deletions of one subscription, of several names in one request, and of what is still in use. */
import { type Random, randomBetween } from '@ringledger/base'
import { RequestCode, ResponseCode } from '@ringledger/protocol'
import { pick } from '../broker/settings.ts'
import { ensure } from '../failure.ts'
import type { Cluster } from './cluster.ts'
import { Exemptions } from './manual.ts'
import type { Model } from './model.ts'
import type { Step } from './script.ts'
import type { Service } from './service.ts'
import type { Site } from './site.ts'

/** Adds these deletions to a quarter of the scripts. */
export function withDeletions(script: readonly string[], random: Random): string[] {
  if (random() >= 0.25) return [...script]
  const lines = script.map((line) =>
    /^mqadmin delete(Topic|SubGroup) -c/.test(line) ? line.replace('mqadmin', 'batch') : line,
  )
  const before = pick(random, [[], ['stop G'], ['stop G'], ['stop G', 'wait 1200']])
  const after = pick(random, [[], ['check'], ['failover kill'], ['failover power']])
  lines.splice(randomBetween(random, 3, lines.length), 0, ...before, 'drop G T', ...after)
  return lines
}

/** Only for `deleteGroupOffset` and batch deletions, which may ask to wait for up to 60 s. */
export async function afterAdvisedWait<Result>(
  { loop }: Pick<Cluster, 'loop'>,
  attempt: () => Promise<Result>,
  textOf: (result: Result) => string | undefined,
): Promise<Result> {
  // The leaders of two broker groups may ask one after the other.
  for (let waitedMs = 0; ;) {
    const result = await attempt()
    const waits = [...(textOf(result) ?? '').matchAll(/ry again (?:in|after up to) (\d+) s/g)]
    if (waits.length === 0) return result
    ensure(waitedMs < 60_000, `a deletion still asks to wait after 60 s: ${textOf(result)}`)
    const waitMs = 1_000 * Math.max(...waits.map(([, seconds]) => Number(seconds))) + 1
    await loop.pass(waitMs)
    waitedMs += waitMs
  }
}

/**
 * `deleteRunning GROUP`, right after it has consumed. docs/operate/topics.md: "A consumer group
 * is not deleted while its consumers run".
 */
export async function deleteRunning(sites: readonly Site[], service: Service | undefined) {
  for (const site of sites.filter((one) => service?.servedAt.has(one))) {
    const groupName = service?.group as string
    if ((await site.readGroup(groupName)) === undefined) continue
    const request = { code: RequestCode.DELETE_SUBSCRIPTIONGROUP, ext: { groupName } }
    const { code } = await site.admin.ask(site.broker.address, request)
    const isKept = code === ResponseCode.INVALID_PARAMETER && (await site.readGroup(groupName))
    ensure(Boolean(isKept), `${site.broker.name} deletes ${groupName} while its consumers run`)
  }
}

/** Adds that attempt to half of the scripts, also before the consumers can reach a new leader. */
export function withRunningDeletion(script: readonly string[], random: Random): string[] {
  if (random() < 0.5) return [...script]
  const failover = `failover ${pick(random, ['kill', 'stop', 'power'])} broker=${pick(random, [0, 1])}`
  const added = ['consume G topic=T as=grpc', ...pick(random, [[], [failover]]), 'deleteRunning G']
  return script.toSpliced(randomBetween(random, 3, script.length), 0, ...added)
}

/** `batch COMMAND`: the brokers get a list before the command, which then does the rest. */
export async function deleteInBatch(
  cluster: Cluster,
  sites: readonly Site[],
  step: Step,
): Promise<void> {
  const [topic, group] = [step.flag('-t'), step.flag('-g') ?? '']
  const request = topic
    ? { code: RequestCode.DELETE_TOPIC_IN_BROKER_LIST, body: { topicList: ['Unknown', topic] } }
    : {
        code: RequestCode.DELETE_SUBSCRIPTION_GROUP_LIST,
        body: { groupNameList: ['Unknown', group], cleanOffset: step.flag('-r') === 'true' },
      }
  for (const site of sites) {
    const ask = () => site.admin.ask(site.broker.address, request)
    const { code, remark } = await afterAdvisedWait(cluster, ask, (response) => response.remark)
    ensure(code === ResponseCode.SUCCESS, `a batch deletion fails: ${remark}`)
    const config = await (topic ? site.readTopic(topic) : site.readGroup(group))
    ensure(config === undefined, `a batch deletion leaves ${topic ?? group}`)
  }
}

/** `drop GROUP TOPIC`. The application subscribes again later, so the audit sees what was left. */
export async function dropTopic(
  cluster: Cluster,
  sites: readonly Site[],
  service: Service | undefined,
  [group = '', topic = '']: readonly string[],
): Promise<void> {
  const owners = sites.filter(({ model }) => model.topics.has(topic))
  if (owners.length === 0) return
  const command = ['deleteGroupOffset', '-g', group, '-t', topic]
  const run = () => cluster.mqadmin([...command, '--yes'])
  const { exitCode, output } = await afterAdvisedWait(cluster, run, (result) => result.output)
  if (exitCode !== 0) {
    const isInUse = service !== undefined && output.includes('consumer of')
    ensure(isInUse, `a drop fails: ${output}`)
    return
  }
  await service?.stop(sites)
  for (const { model } of owners) restart(model, group, topic, output.includes('keeps its'))
  const again = await cluster.mqadmin(command)
  ensure(again.output.includes('has no offsets'), `a drop leaves offsets: ${again.output}`)
}

/** docs/operate/lag.md: "If the consumer group subscribes again, it starts like a new one." */
function restart(model: Model, name: string, topic: string, keepsRetries: boolean): void {
  const group = model.groups.get(name)
  if (!group?.topics.delete(topic)) return
  const old = [...group.debts.values()].filter(({ message }) => message.topic === topic)
  const dead = old.filter(({ state }) => state === 'dead')
  // This replaces the debts of all messages that a new consumer group may get.
  model.want(name, topic)
  for (const debt of old) {
    debt.isDoubtful = true
    if (debt.state !== 'dead') debt.exemptions.add(Exemptions.droppedTopic)
  }
  // Dead letters and pull retries stay, beside their originals in the topic.
  for (const debt of dead) group.debts.set(debt.message, debt)
  if (keepsRetries || dead.length > 0) group.isExact = false
}
