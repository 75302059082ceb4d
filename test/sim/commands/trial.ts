/**
 * One command under one fault. Owns the promises of docs/reference/mqadmin.md#incomplete-changes:
 * - The change is complete, absent or reported as incomplete, and an error names the faulty server.
 * - A cluster that accepted sends still does, and loses no message.
 * - Repeating the command after the fault finishes the change.
 */

import { randomBetween } from '@ringledger/base'
import { RequestCode } from '@ringledger/protocol'
import { pick } from '../broker/settings.ts'
import { ensure } from '../failure.ts'
import { afterAdvisedWait } from '../model/deletions.ts'
import { wordsOf } from '../remedies/advice.ts'
import { TOPIC } from '../remedies/applications.ts'
import type { Drill } from '../remedies/drill.ts'
import type { CommandCase, Fault, Part } from './case.ts'
import { FAULTS } from './faults.ts'
import { type Exit, invoke } from './invocation.ts'

export const KILL = 'a kill'
/** Until replicas have noticed a fault or its end, and have elected a leader. */
const NOTICED_MS = 2_000
/**
 * A check of the disk is due after 2 s, and an idle I/O thread may then sleep for another 5 s. A
 * short command would otherwise meet no fault.
 */
const DISK_NOTICED_MS = 7_500
const LAST_RESPONSE_MS = 50
const RECOVERY_MS = 45_000
const NO_CAUSE = /closed by this client|no name server responds|undefined|\[object/
const INCOMPLETE = /the change is incomplete[\s\S]*to finish: /

export class Trial {
  readonly #drill: Drill
  readonly #case: CommandCase
  #values: object = {}
  #fault: Fault | undefined

  constructor(drill: Drill, own: CommandCase) {
    this.#drill = drill
    this.#case = own
  }

  /** Resolves with the outcome of the run under the fault. */
  async run(faultName: string): Promise<string> {
    const drill = this.#drill
    const { random } = drill.cluster
    const partCount = await this.#prepare()
    const words = this.#words()
    const strike = (): void => {
      this.#fault = (this.#case.faults?.[faultName] ?? FAULTS[faultName])(drill)
      drill.cluster.say('fault', `${faultName}: ${this.#fault.text}`)
    }
    const wasServing = await this.#serves()
    const isMidway = faultName === KILL || random() < 0.4
    if (!isMidway) strike()
    if (!isMidway) await drill.pass(faultName.includes('disk') ? DISK_NOTICED_MS : NOTICED_MS)
    // The loss of a replica in the middle may itself end the service.
    const mustServe = isMidway
      ? wasServing && !/replica|disk/.test(faultName)
      : await this.#serves()
    const { isProcedure, requestCounts = [3, 16] } = this.#case
    const changeCount = isProcedure ? pick(random, requestCounts) : Math.max(1, partCount)
    let changesLeft = isMidway ? randomBetween(random, 0, changeCount) : -1
    const exit = await this.#invoke(words, () => {
      if (changesLeft-- !== 0) return false
      if (faultName !== KILL) strike()
      return faultName === KILL
    })
    // docs/operate/grow.md: "If the command is interrupted, sends fail until you repeat it. It
    // needs all broker groups and name servers, and waits for one that fails meanwhile."
    // A broker group that is slow as a whole can pass the checks, and then commit too late.
    const failsMeanwhile = isMidway || (faultName === 'a slow replica' && this.#fault?.hitsAll)
    const mayPause =
      words.includes('--ordered') && failsMeanwhile && /killed|interrupted/.test(exit.outcome)
    if (mustServe && !mayPause) await this.#awaitService(exit)
    await this.#endFault()
    const left = await this.#left()
    const mayBeLost = this.#case.isVolatile && isMidway && faultName.includes('stopped')
    this.#judge(exit, mayBeLost ? [] : left, partCount)
    await this.#repeat(left.length === 0)
    for (const consumer of drill.consumers) await drill.audit(consumer)
    return exit.outcome
  }

  /** Resolves with the number of parts. */
  async #prepare(): Promise<number> {
    const drill = this.#drill
    await drill.setUp()
    for (const line of this.#case.given ?? []) await drill.mqadmin(line)
    this.#values = (await this.#case.prepare?.(drill)) ?? {}
    for (const node of drill.cluster.brokers.flatMap(({ nodes }) => nodes)) {
      node.onRemoval = async () => {
        node.world.isRemoved = true
        await drill.pass(LAST_RESPONSE_MS)
        await node.process.close()
        drill.kill(node)
      }
    }
    await drill.pass(300)
    const parts = await this.#parts()
    ensure(!parts.some(({ isDone }) => isDone), 'the case has its effect before the command')
    return parts.length
  }

  /** The name of a broker group stands for the address of its leader. */
  #words(): string[] {
    const lookUp = (_: string, key: string): string =>
      this.#values[key] ?? this.#drill.cluster.brokers.find(({ name }) => name === key).address
    return wordsOf(this.#case.line.replace(/<(.+?)>/g, lookUp))
  }

  async #invoke(words: readonly string[], onChange?: () => boolean): Promise<Exit> {
    const { cluster, consumer } = this.#drill
    let isRunning = true
    const exit = invoke(cluster, words, onChange).finally(() => (isRunning = false))
    while (isRunning && this.#case.needsConsumer) {
      await unlessUnreachable(consumer.consume())
      await cluster.loop.pass(1_000)
    }
    return await exit
  }

  #judge({ outcome, output }: Exit, left: readonly Part[], partCount: number): void {
    const check = (holds: boolean, problem: string) => ensure(holds, `${problem}:\n${output}`)
    const isNamed = ({ names }: Pick<Part, 'names'>, text: string) =>
      names.some((name) => text.includes(name))
    const fault = this.#fault
    if (outcome === 'killed') return
    check(!NO_CAUSE.test(output), 'the output has a false cause, or none')
    if (outcome === 'succeeded') {
      // docs/operate/doctor.md, of a broker group that is down: "The warning goes to stderr, and
      // does not change the exit code." mqadmin.md: "Change a setting of running brokers".
      const warnings =
        output.match(/^(warning: |skipped: |Run this command again).*/gm)?.join() ?? ''
      for (const part of left)
        check(isNamed(part, warnings), `it leaves out ${part.names[0]} silently`)
      const [, skipped] = / at (\S+:)\d+ is not registered/.exec(warnings) ?? []
      const mayLeaveOut = fault?.stopped === skipped && /^updateBrokerConfig/.test(this.#case.line)
      check(skipped === undefined || mayLeaveOut, `it succeeds without ${skipped}`)
    } else {
      check(fault !== undefined, `it has ${outcome} without a fault`)
      check(isNamed(fault, output), `it has ${outcome}, and does not name ${fault.text}`)
    }
    if (outcome === 'interrupted') check(/waiting|retrying|catching up/.test(output), 'it hangs')
    if (outcome === 'failed' && left.length > 0 && left.length < partCount) {
      check(
        INCOMPLETE.test(output) ||
          left.every((part) =>
            isNamed(part, output.match(/.*(not included|NO RESPONSE).*/g)?.join() ?? ''),
          ),
        'it does not report that the change is incomplete',
      )
      if (this.#case.isProcedure) check(output.includes('to go back: '), 'it has no way back')
    }
    if (fault?.spared === undefined || this.#case.isProcedure) return
    for (const { names } of left)
      check(names[0] === fault.spared, `it does not finish on ${names[0]}`)
  }

  async #repeat(wasComplete: boolean): Promise<void> {
    const run = () => this.#invoke(this.#words())
    const exit = await (this.#case.mayAskToWait
      ? afterAdvisedWait(this.#drill.cluster, run, ({ output }) => output)
      : run())
    const isRedundant = wasComplete && this.#case.alreadyDone?.test(exit.output)
    ensure(
      exit.outcome === 'succeeded' || isRedundant,
      `its repetition has ${exit.outcome}:\n${exit.output}`,
    )
    await this.#awaitService(exit)
    const [part] = await this.#left()
    ensure(part === undefined, `its repetition leaves out ${part?.names[0]}:\n${exit.output}`)
  }

  async #endFault(): Promise<void> {
    const { cluster } = this.#drill
    cluster.say('fault', 'ends')
    this.#fault?.end()
    await cluster.loop.pass(this.#fault || this.#case.isProcedure ? NOTICED_MS : 200)
    if (this.#fault === undefined) return
    // It does not end early where the command has left a broker group incomplete.
    const endMs = cluster.loop.nowMs + RECOVERY_MS
    while (cluster.loop.nowMs < endMs && !(await this.#hasRecovered())) await cluster.loop.pass(500)
  }

  /** Each running broker group has a leader, and its members respond and are registered. */
  async #hasRecovered(): Promise<boolean> {
    const { cluster, admin } = this.#drill
    const read = (address: string, code: number) => unlessUnreachable(admin.read(address, { code }))
    const tables = await Promise.all(
      cluster.nameServers.addresses.map((one) => read(one, RequestCode.GET_BROKER_CLUSTER_INFO)),
    )
    for (const { name, nodes, address } of cluster.brokers) {
      const running = nodes.filter(({ process }) => process)
      if (running.length === 0) continue
      const threads = running.flatMap(({ process }) => process?.allThreads ?? [])
      if (threads.some(({ stalledUntilMs }) => stalledUntilMs > cluster.loop.nowMs)) return false
      const view = await read(address, RequestCode.GET_MEMBERS)
      if (!view?.leads || view.members.some((one) => one.degraded || one.diskLevel)) return false
      const members = running.filter((node) => view.members.some(({ id }) => id === node.name))
      const listed = tables.map((table) => table?.brokerAddrTable[name]?.brokerAddrs ?? {})
      if (listed.some((own) => own[0] !== address || Object.keys(own).length < members.length))
        return false
    }
    return true
  }

  async #parts(): Promise<Part[]> {
    const parts: Part[] = []
    for (const effect of this.#case.effects) parts.push(...(await effect(this.#drill)))
    return parts
  }

  async #left(): Promise<Part[]> {
    return (await this.#parts()).filter(({ isDone }) => !isDone)
  }

  async #awaitService({ outcome, output }: Exit): Promise<void> {
    const { loop } = this.#drill.cluster
    for (const endMs = loop.nowMs + RECOVERY_MS; !(await this.#serves()); await loop.pass(500)) {
      ensure(loop.nowMs < endMs, `it has ${outcome}, and sends fail since:\n${output}`)
    }
  }

  /** Whether a producer that follows the route gets its message acknowledged. */
  async #serves(): Promise<boolean> {
    if (this.#case.serves !== undefined) return await this.#case.serves()
    const { cluster, producer } = this.#drill
    for (const broker of cluster.brokers.filter(({ leader }) => leader)) {
      if (broker.name === this.#case.closes) continue
      const queues = await unlessUnreachable(producer.client.queuesOf(broker, TOPIC))
      if (queues?.writable && (await unlessUnreachable(producer.trySend(broker))) === '')
        return true
    }
    return false
  }
}

function unlessUnreachable<Result>(work: Promise<Result>): Promise<Result | undefined> {
  return work.catch((error) => {
    if (error.code !== 'CLOSED' && error.code !== 'TIMEOUT') throw error
    return undefined
  })
}
