/**
 * Runs `doctor` throughout a gray fault, and compares its words with the truth: it calls no running
 * replica down, names those that hang or are dead, and advises nothing that reduces availability.
 */
import { Admin } from '../../../../packages/mqadmin/src/client/admin.ts'
import { CHECKS } from '../../../../packages/mqadmin/src/doctor/checks.ts'
import { examine } from '../../../../packages/mqadmin/src/doctor/examine.ts'
import type { Finding } from '../../../../packages/mqadmin/src/doctor/facts/facts.ts'
import { ensure } from '../../failure.ts'
import type { Cluster } from '../nemesis.ts'
import { ADMIN, brokerNameOf } from '../settings.ts'
import type { Expectations } from './expectations.ts'

/** By then, a replica that hangs has noticed it. */
const DETECTION_MS = 5_000
const PAUSE_MS = 1_000
/** No gray fault loses a store or a majority. */
const DRASTIC = /force-new-group|site promote|forgetBroker|restart (at least|its replicas)/

export class DoctorJudge {
  isRunning = true
  readonly #group: Cluster
  readonly #expected: Expectations
  readonly #victims: readonly string[]
  readonly #voters: readonly string[]
  readonly #dead: readonly string[]

  /** Call this when the fault has just begun. */
  constructor(group: Cluster, expected: Expectations, victims: readonly string[], endMs: number) {
    const { nodes, witness, loop } = group
    const voters = witness === undefined ? nodes : [...nodes, witness]
    this.#group = group
    this.#expected = expected
    this.#victims = victims
    this.#voters = voters.map(({ name }) => name)
    this.#dead = voters.filter(({ process }) => process === undefined).map(({ name }) => name)
    loop.spawn(loop.director, () => this.#runUntil(endMs))
  }

  async #runUntil(endMs: number): Promise<void> {
    const { loop } = this.#group
    const detectedMs = loop.nowMs + DETECTION_MS
    for (; loop.nowMs < endMs; await loop.pass(PAUSE_MS)) {
      const startMs = loop.nowMs
      const findings = await this.#findings()
      const text = findings.map(({ problem, advice }) => `\n- ${problem}\n  ${advice}`).join('')
      this.#group.say('doctor', text)
      if (loop.nowMs >= endMs) break
      const mistake =
        findings.map((one) => this.#falseClaimIn(one)).find(Boolean) ??
        this.#harmIn(findings.map(({ advice }) => advice).join('\n')) ??
        (startMs >= detectedMs ? this.#omissionIn(findings) : undefined)
      const fault = `${this.#group.scenario.gray?.kind} at ${this.#victims.join(' ')}`
      ensure(mistake === undefined, `${fault}: doctor ${mistake}:${text}`)
      this.#group.count('doctorRuns')
    }
    this.isRunning = false
  }

  async #findings(): Promise<Finding[]> {
    const { nameServers, scenario } = this.#group
    const credentials = scenario.hasUsers ? ADMIN : undefined
    const admin = new Admin({ addresses: nameServers.addresses, source: 'option' }, { credentials })
    const facts = await examine(admin, { brokerNames: [brokerNameOf(scenario)] }, 'everything')
    await admin.close()
    return CHECKS.flatMap((find) => find(facts))
  }

  #falseClaimIn({ problem }: Finding): string | undefined {
    if (!/\b(is|are) down/.test(problem)) return undefined
    // A witness has no client port, so a broken link to its leader leaves no sign of it.
    const witness = this.#group.witness?.name ?? ''
    const mayBeCutOff = this.#victims.includes(witness) || !this.#expected.leaderStays
    const excused = mayBeCutOff && problem.includes('down or cut off') ? witness : ''
    const running = idsIn(problem).find((id) => !this.#dead.includes(id) && id !== excused)
    return running && `calls the running ${running} down`
  }

  /** All findings together, because an operator follows each. */
  #harmIn(advice: string): string | undefined {
    if (DRASTIC.test(advice)) return 'advises a disaster recovery'
    if (/Restart the missing/.test(advice) && this.#dead.length === 0)
      return 'misses a running replica'
    const healthy = this.#voters.filter((id) => ![...this.#victims, ...this.#dead].includes(id))
    const stopped = idsIn(`${advice.match(/restart n\d( and n\d)*/gi)}`).filter(
      (id) => !this.#dead.includes(id),
    )
    const left = healthy.filter((id) => !stopped.includes(id))
    if (stopped.length > 0 && left.length <= this.#voters.length / 2) {
      return `restarts ${stopped.join(' and ')}, which leaves no healthy majority`
    }
    const [, successor] = /transfer the leadership to (n\d)/.exec(advice) ?? []
    return successor && !healthy.includes(successor)
      ? `makes the faulty ${successor} the leader`
      : undefined
  }

  #omissionIn(findings: readonly Finding[]): string | undefined {
    const named = findings.flatMap(({ problem }) => idsIn(problem))
    const hung = this.#expected.causes.length > 0 ? this.#victims : []
    const omitted = [...hung, ...this.#dead].find((id) => !named.includes(id))
    return omitted && `does not name the faulty ${omitted}`
  }
}

function idsIn(text: string): string[] {
  return text.match(/\bn\d\b/g) ?? []
}
