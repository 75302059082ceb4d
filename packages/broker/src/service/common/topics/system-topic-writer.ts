/**
 * Creates the system topics when this replica becomes leader, and reports that it is serving. A new
 * broker group reports that only once clients can create topics, so that their first sends succeed.
 */
import { SystemTopic } from '@ringledger/protocol'
import type { Needs } from '../context/context.ts'
import type { BrokerReport } from '../context/report.ts'
import type { TermService } from '../context/term.ts'
import { systemTopics } from './system-topics.ts'

const RETRY_MS = 10_000

type Context = Needs<'delayLevelsMs' | 'log' | 'role' | 'settings' | 'topics'>

export class SystemTopicWriter implements TermService {
  readonly #context: Context
  readonly #report: Pick<BrokerReport, 'serving'>
  #isReported = false
  nextMs = 0

  constructor(context: Context, report: Pick<BrokerReport, 'serving'>) {
    this.#context = context
    this.#report = report
  }

  duty(nowMs: number): boolean {
    if (!this.#isReported) this.#reportServing()
    if (nowMs < this.nextMs) return false
    this.nextMs = nowMs + RETRY_MS
    this.#createMissing()
    return true
  }

  #reportServing(): void {
    const { topics, settings, role } = this.#context
    const isReady =
      !settings.autoCreateTopicEnable || topics.get(SystemTopic.AUTO_CREATE_TOPIC_KEY) !== undefined
    if (!isReady) return
    this.#isReported = true
    this.#report.serving(role.term)
  }

  #createMissing(): void {
    const { settings, delayLevelsMs, topics, log } = this.#context
    for (const config of systemTopics(settings, delayLevelsMs.length)) {
      const known = topics.get(config.topicName)
      if (known !== undefined && known.readQueueNums >= config.readQueueNums) continue
      // Each delay level needs a queue; the others stay as an administrator made them.
      if (known !== undefined && config.topicName !== SystemTopic.SCHEDULE) continue
      topics.create(config, (failure) => {
        if (failure === undefined) return
        log(
          `creating topic ${config.topicName} failed: ${failure.message}`,
          'broker.topic_creation_failed',
          { topic: config.topicName },
        )
      })
    }
  }
}
