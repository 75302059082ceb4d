/** doctor: says in sentences what is wrong with a cluster, and what to do. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Admin } from '../admin.ts'
import { type AdminCommand, count, separated } from '../command.ts'
import { aliasHint } from '../doctor/alias-hint.ts'
import {
  findClocksApart,
  findDifferentAclFiles,
  findDifferentSettings,
  findLaggingReplicas,
  findMissingReplicas,
  findOutdatedPeers,
} from '../doctor/broker-group-findings.ts'
import { findExpiringCertificates } from '../doctor/certificate-findings.ts'
import {
  findDeadLetters,
  findIdleConsumerGroups,
  findLaggingConsumerGroups,
  findPopLimits,
} from '../doctor/consumer-findings.ts'
import { findDeadBrokerGroups, findMissingLeaders, findNoBroker } from '../doctor/down-findings.ts'
import { examine } from '../doctor/examine.ts'
import type { ClusterFacts, Finding } from '../doctor/facts.ts'
import {
  findOldAddresses,
  findSilentNameServers,
  findUnregisteredBrokers,
} from '../doctor/name-server-findings.ts'
import { findCorruption, findFullDisks } from '../doctor/store-findings.ts'
import { ExitCode, NoNameServerError } from '../errors.ts'
import type { TextSink, View } from '../view.ts'

type Search = (facts: ClusterFacts) => Finding[]

/** The most urgent first. */
const SEARCHES: readonly Search[] = [
  findNoBroker,
  findDeadBrokerGroups,
  findMissingLeaders,
  findMissingReplicas,
  findFullDisks,
  findCorruption,
  findLaggingReplicas,
  findExpiringCertificates,
  findSilentNameServers,
  findUnregisteredBrokers,
  findOldAddresses,
  findClocksApart,
  findOutdatedPeers,
  findDifferentSettings,
  findDifferentAclFiles,
  findPopLimits,
  findIdleConsumerGroups,
  findLaggingConsumerGroups,
  findDeadLetters,
]

/**
 * What must be right before another server may be restarted. Differing settings are not part of it:
 * some are changed by restarting one server after another.
 */
const SERVER_SEARCHES: readonly Search[] = [
  findNoBroker,
  findDeadBrokerGroups,
  findMissingLeaders,
  findMissingReplicas,
  findLaggingReplicas,
  findSilentNameServers,
]

const PAUSE_MS = 500
/** Between two lines about the same. */
const REPEAT_MS = 10_000

interface Options {
  readonly clusterName?: string
  readonly expect?: readonly string[]
  readonly wait?: number
}

export const doctor: AdminCommand<Options> = {
  name: 'doctor',
  summary: 'Check the health of the cluster and print remedies; exit code 1 if there is a problem.',
  options: [
    { flags: '-c, --clusterName <cluster>', description: 'only this cluster' },
    {
      flags: '--expect <brokers>',
      description: 'broker names that must exist, separated by commas',
      parse: separated,
    },
    {
      flags: '--wait <seconds>',
      description: 'check only brokers and name servers, and wait until all run and have caught up',
      parse: count(0),
    },
  ],
  example: 'doctor -n 127.0.0.1:9876',
  async run(admin, options, progress) {
    if (options.wait !== undefined && progress !== undefined) {
      return await waitForServers(admin, options, progress)
    }
    const { findings, answering } = await look(admin, options, SEARCHES)
    // A silent name server would cost another timeout.
    if (!findings.some(({ kind }) => kind === 'nameServerDown')) {
      progress?.write(await aliasHint(admin))
    }
    return viewOf(findings, `All is well: ${answering}.`)
  },
}

interface Look {
  readonly findings: readonly Finding[]
  /** `3 brokers answer` */
  readonly answering: string
}

async function look(
  admin: Admin,
  { clusterName, expect = [] }: Options,
  searches: readonly Search[],
): Promise<Look> {
  try {
    const facts = await examine(admin, clusterName, expect)
    const answering = facts.nodes.filter(({ runtime }) => runtime !== undefined).length
    return {
      findings: searches.flatMap((search) => search(facts)),
      answering: answering === 1 ? '1 broker answers' : `${answering} brokers answer`,
    }
  } catch (error) {
    if (error instanceof NoNameServerError)
      return { findings: [noNameServer(error)], answering: '' }
    throw error
  }
}

/** Looks until every server is there and has caught up, or the time is over. */
async function waitForServers(admin: Admin, options: Options, progress: TextSink): Promise<View> {
  const endMs = performance.now() + (options.wait ?? 0) * 1_000
  let said = { kinds: '', atMs: 0 }
  for (;;) {
    const { findings, answering } = await look(admin, options, SERVER_SEARCHES)
    const nowMs = performance.now()
    if (findings.length === 0 || nowMs >= endMs) {
      return viewOf(findings, `Every server is there and has caught up: ${answering}.`)
    }
    const kinds = findings.map(({ kind }) => kind).join()
    if (kinds !== said.kinds || nowMs >= said.atMs + REPEAT_MS) {
      for (const { problem } of findings) progress.write(`waiting: ${problem}\n`)
      said = { kinds, atMs: nowMs }
    }
    await sleep(PAUSE_MS)
  }
}

function viewOf(findings: readonly Finding[], well: string): View {
  const text = findings.map(({ problem, advice }) => `- ${problem}\n  ${advice}`).join('\n')
  return {
    json: findings,
    sections: [{ kind: 'text', text: text || well }],
    exitCode: findings.length === 0 ? ExitCode.OK : ExitCode.FAILURE,
  }
}

/** Without it nobody can say how the brokers are. */
function noNameServer({ message, hint = '' }: NoNameServerError): Finding {
  return {
    kind: 'nameServerDown',
    problem: `${message}. New clients find no broker; others go on with the routes that they have`,
    advice: hint.replaceAll('\n', '\n  '),
  }
}
