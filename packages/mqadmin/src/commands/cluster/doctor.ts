/** doctor: checks the health of a cluster, and prints each problem with its remedy. */

import { setTimeout as sleep } from 'node:timers/promises'
import type { Admin } from '../../client/admin.ts'
import { type AdminCommand, count, separated } from '../../client/command.ts'
import { ExitCode, NoNameServerError } from '../../client/errors.ts'
import type { TextSink, View } from '../../client/view.ts'
import {
  findPastLosses,
  missedHint,
  unsubscribedHint,
} from '../../doctor/applications/accounting-findings.ts'
import { quotaHint } from '../../doctor/applications/quota-findings.ts'
import { CHECKS, SERVER_CHECKS } from '../../doctor/checks.ts'
import { examine } from '../../doctor/examine.ts'
import type { Check, ClusterFacts, Finding } from '../../doctor/facts/facts.ts'
import { responds } from '../../doctor/facts/group-state.ts'
import { uncheckedHints } from '../../doctor/facts/unchecked.ts'
import { relayHint } from '../../doctor/servers/relay-hint.ts'
import { findReservesInUse, roundTripHint } from '../../doctor/servers/replica-findings.ts'
import { openReplicationHint } from '../../doctor/servers/secret-findings.ts'
import { findStandbyProblems, siteHints } from '../../doctor/servers/standby-findings.ts'

const PAUSE_MS = 500
/** The interval at which unchanged findings are printed again. */
const REPEAT_MS = 10_000

interface Options {
  readonly clusterName?: string
  readonly expect?: readonly string[]
  readonly wait?: number
  readonly losses?: boolean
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
      description:
        'check only brokers and name servers, and wait until all are healthy and replicate',
      parse: count(0),
    },
    {
      flags: '--losses',
      description: 'also count it as a problem if messages have ever expired unconsumed',
    },
  ],
  example: 'doctor -n 127.0.0.1:9876',
  async run(admin, options, progress) {
    if (options.wait !== undefined && progress !== undefined) {
      return await waitForServers(admin, options, progress)
    }
    const { findings, summary, hint, unchecked, facts } = await check(admin, options, CHECKS)
    if (hint) progress?.write(hint)
    if (unchecked) progress?.write(unchecked)
    // An unreachable name server would cost another timeout.
    if (facts && !findings.some(({ kind }) => kind === 'nameServerDown')) {
      progress?.write(await relayHint(admin, facts))
    }
    const caveat = unchecked ? '\nThe hints name what was not checked.' : ''
    const losses = facts === undefined ? [] : findPastLosses(facts)
    const verdict =
      losses.length === 0
        ? `The cluster is healthy: ${summary}.`
        : `Messages were lost: they expired before they were consumed. There is no current problem: ${summary}.`
    return viewOf(options.losses ? [...findings, ...losses] : findings, `${verdict}${caveat}`)
  },
}

interface CheckResult {
  readonly findings: readonly Finding[]
  /** `3 brokers respond` */
  readonly summary: string
  readonly hint?: string
  /** Absent if no name server responds. */
  readonly facts?: ClusterFacts
  /** Hints about what this user or these releases cannot check. */
  readonly unchecked?: string
  /** Full disks and a standby site, which `--wait` names, but does not wait for. */
  readonly tolerated?: readonly Finding[]
}

async function check(
  admin: Admin,
  options: Options,
  checks: readonly Check[],
): Promise<CheckResult> {
  try {
    const facts = await examine(admin, options, checks === CHECKS ? 'everything' : 'servers')
    const responding = facts.nodes.filter(responds).length
    return {
      facts,
      findings: checks.flatMap((find) => find(facts)),
      hint:
        siteHints(facts) +
        roundTripHint(facts) +
        openReplicationHint(facts) +
        missedHint(facts) +
        unsubscribedHint(facts) +
        quotaHint(facts),
      unchecked: uncheckedHints(facts),
      tolerated: [...findReservesInUse(facts), ...findStandbyProblems(facts)],
      summary: responding === 1 ? '1 broker responds' : `${responding} brokers respond`,
    }
  } catch (error) {
    if (error instanceof NoNameServerError) return { findings: [noNameServer(error)], summary: '' }
    throw error
  }
}

/** Polls until every server is up and has caught up, or until the timeout. */
async function waitForServers(admin: Admin, options: Options, progress: TextSink): Promise<View> {
  const endMs = performance.now() + (options.wait ?? 0) * 1_000
  let said = { kinds: '', atMs: 0 }
  for (;;) {
    const {
      findings,
      summary,
      unchecked,
      tolerated = [],
    } = await check(admin, options, SERVER_CHECKS)
    const nowMs = performance.now()
    if (findings.length === 0 || nowMs >= endMs) {
      for (const { problem } of tolerated) progress.write(`warning: ${problem}\n`)
      if (unchecked) progress.write(unchecked)
      const where = tolerated.some(({ kind }) => kind === 'standbyBehind')
        ? ' of the primary site'
        : ''
      return viewOf(findings, `Every server${where} is up and has caught up: ${summary}.`)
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

/** Without a name server, the brokers cannot be checked. */
function noNameServer({ message, hint = '' }: NoNameServerError): Finding {
  return {
    kind: 'nameServerDown',
    problem: `${message}. New clients cannot find a broker; running clients continue with their cached routes`,
    advice: hint.replaceAll('\n', '\n  '),
  }
}
