/**
 * The step `mqadmin`: runs the command, tells the models what the manual says that it does, and
 * checks that an update has changed exactly what it named.
 */
import { mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import type { BlockedKeys } from '@ringledger/protocol'
import { RequestCode } from '@ringledger/protocol'
import { ensure } from '../failure.ts'
import type { Cluster, CommandResult } from './cluster.ts'
import { deleteInBatch } from './deletions.ts'
import { Exemptions } from './manual.ts'
import type { Step } from './script.ts'
import type { Service } from './service.ts'
import { HOUR_MS } from './setup.ts'
import type { Site } from './site.ts'

type Fields = Record<string, unknown>

const READ_WRITE = 6
const USAGE_EXIT_CODE = 64
const TOPIC_FLAGS = { '-r': 'readQueueNums', '-w': 'writeQueueNums', '-p': 'perm', '-o': 'order' }
const GROUP_FLAGS = {
  '-s': 'consumeEnable',
  '-o': 'consumeMessageOrderly',
  '-q': 'retryQueueNums',
  '-r': 'retryMaxTimes',
}

export class Operator {
  readonly #cluster: Cluster
  readonly #sites: readonly Site[]
  readonly #services: ReadonlyMap<string, Service>

  constructor(cluster: Cluster, sites: readonly Site[], services: ReadonlyMap<string, Service>) {
    this.#cluster = cluster
    this.#sites = sites
    this.#services = services
  }

  /** The commands that read a file take the flags of their siblings, from which it is written. */
  async run(step: Step): Promise<void> {
    const command = step.word(0)
    if (command.startsWith('updateTopic')) return await this.#update(step, true)
    if (command.startsWith('updateSubGroup')) return await this.#update(step, false)
    // The manual asks for that before a clone. A running consumer would undo a deletion.
    const stopped = command === 'deleteSubGroup' ? step.flag('-g') : step.flag('-d')
    await this.#services.get(stopped ?? '')?.stop(this.#sites)
    if (step.verb === 'batch') await deleteInBatch(this.#cluster, this.#sites, step)
    const { exitCode, output } = await this.#mqadmin(step.words)
    const isPrevented = exitCode !== 0 && output.includes('while its consumers run')
    ensure(!isPrevented, `stopped consumers prevent a deletion: ${output}`)
    await this.#cluster.settle()
    for (const site of this.#targetsOf(step)) {
      site.model.advance(this.#cluster.loop.wallMs(), command !== 'electMaster')
      await this.#tell(site, step, exitCode === 0)
    }
  }

  /** `unblock GROUP`: makes dead letters of the messages that block its keys. */
  async unblock(consumerGroup: string): Promise<void> {
    for (const { admin, broker } of this.#sites) {
      const request = { code: RequestCode.GET_BLOCKED_KEYS, ext: { consumerGroup } }
      const blocked = await admin.read<BlockedKeys>(broker.address, request)
      for (const { topic, queueId, offset } of blocked?.keys ?? []) {
        const ext = { consumerGroup, topic, queueId, offset }
        await admin.ask(broker.address, { code: RequestCode.DEAD_LETTER_BLOCKING_MESSAGE, ext })
      }
    }
  }

  /** `-b @1` stands for the leader of the second broker group. */
  #siteAt(word = ''): Site | undefined {
    return word.startsWith('@')
      ? this.#sites[Number(word.slice(1)) % this.#sites.length]
      : undefined
  }

  #targetsOf(step: Step): readonly Site[] {
    const site = this.#siteAt(step.flag('-b'))
    return site === undefined ? this.#sites : [site]
  }

  async #tell(site: Site, step: Step, hasSucceeded: boolean): Promise<void> {
    const { model } = site
    const [topic, group] = [step.flag('-t') ?? '', step.flag('-g') ?? step.flag('-d') ?? '']
    const command = step.word(0)
    if (command === 'updateBrokerConfig' && step.flag('-k') === 'fileReservedTime') {
      model.logRetentionMs = Math.min(model.logRetentionMs, Number(step.flag('-v')) * HOUR_MS)
      site.configure({ fileReservedTime: Number(step.flag('-v')) })
    } else if (command === 'resetOffsetByTime' || command === 'skipAccumulatedMessage') {
      if (!model.topics.has(topic) || (await site.readGroup(group)) === undefined) return
      // The command fails at the first broker group that lacks the consumer group.
      const earlier = this.#sites.slice(0, this.#sites.indexOf(site)).map((one) => one.model)
      const isCutShort = earlier.some(
        (one) => one.topics.has(topic) && !one.groupConfigs.has(group),
      )
      if (isCutShort && !hasSucceeded) return
      if (step.flag('-s') !== '0') model.skip(group, topic, Exemptions.reset)
      else if (hasSucceeded || this.#sites.length > 1) model.replay(group, topic)
    } else if (command === 'resendDeadLetters' && !hasSucceeded) {
      // Another broker group may have resent its own.
      const known = model.groups.get(group)
      if (known !== undefined && this.#sites.length > 1) known.isExact = false
    }
    if (!hasSucceeded) return
    if (command === 'cloneGroupOffset') {
      model.clone(step.flag('-s') ?? '', group, topic)
    } else if (command === 'purgeTopic') model.purge(topic)
    else if (command === 'electMaster') model.onFailover()
    else if (command === 'resendDeadLetters') model.resendDeadLetters(group)
    else if (command === 'discardDeadLetters') model.discardDeadLetters(group)
    else if (command === 'deleteSubGroup' && step.has('-b')) model.groupConfigs.delete(group)
    else if (command === 'deleteSubGroup') {
      model.deleteGroup(group, step.flag('-r') !== 'true')
      site.deadLetterOffsets.delete(group)
    } else if (command === 'deleteTopic') {
      model.deleteTopic(topic)
      for (const service of this.#services.values()) service.forget(topic)
    }
  }

  async #update(step: Step, isTopic: boolean): Promise<void> {
    const name = step.flag(isTopic ? '-t' : '-g') as string
    const read = async (site: Site): Promise<Fields | undefined> => {
      return (await (isTopic ? site.readTopic(name) : site.readGroup(name))) as Fields | undefined
    }
    const named: Fields = {}
    for (const [flag, field] of Object.entries(isTopic ? TOPIC_FLAGS : GROUP_FLAGS)) {
      if (step.has(flag)) named[field] = JSON.parse(step.flag(flag) as string)
    }
    const sites = this.#targetsOf(step)
    const before = await Promise.all(sites.map(read))
    const { exitCode } = await (step.word(0).endsWith('List')
      ? this.#withFile(step, { [isTopic ? 'topicName' : 'groupName']: name, ...named })
      : this.#mqadmin(step.words))
    for (const [at, site] of sites.entries()) {
      site.model.advance(this.#cluster.loop.wallMs())
      const old = before[at]
      const now = await read(site)
      // The broker has created a new consumer group's retry topic since the command looked for it.
      const isTooEarly = exitCode !== 0 && old === undefined && name.startsWith('%RETRY%')
      if (isTooEarly && now?.perm === READ_WRITE) return this.#update(step, isTopic)
      // A broker group that lacks a consumer group gets the settings of the others.
      const base = step.word(0) === 'updateSubGroup' ? (old ?? before.find(Boolean)) : old
      const wanted = { ...(base ?? now), ...named }
      if (isTopic) wanted.attributes = changed(old?.attributes as Fields, step.flag('-a'))
      else if (step.has('--attributes')) {
        wanted.attributes = changed(base?.attributes as Fields, step.flag('--attributes'))
      }
      const isKept = exitCode !== 0 && isDeepStrictEqual(now, old)
      const isOnOthers = old === undefined && now === undefined && step.word(0).endsWith('Perm')
      ensure(
        isKept || isOnOthers || isDeepStrictEqual({ ...now }, wanted),
        `an update of ${name} gives ${JSON.stringify(now)} instead of ${JSON.stringify(wanted)}`,
      )
    }
  }

  async #withFile(step: Step, entry: Fields): Promise<CommandResult> {
    using directory = mkdtempDisposableSync(join(tmpdir(), 'model-'))
    const path = join(directory.path, 'list.json')
    writeFileSync(path, JSON.stringify([entry]))
    return await this.#mqadmin([step.word(0), '-c', step.flag('-c') as string, '-f', path])
  }

  async #mqadmin(words: readonly string[]): Promise<CommandResult> {
    const line = words.map((word) => this.#siteAt(word)?.broker.address ?? word)
    const result = await (line[0] === 'updateBrokerConfig'
      ? this.#cluster.onEveryReplica(line)
      : this.#cluster.mqadmin(line))
    ensure(result.exitCode !== USAGE_EXIT_CODE, `invalid command line: ${result.output}`)
    return result
  }
}

function changed(attributes: Fields | undefined, change = ''): Fields {
  const [name = '', value] = change.slice(1).split('=')
  const result = { ...attributes }
  if (change.startsWith('+')) result[name] = value
  else delete result[name]
  return result
}
