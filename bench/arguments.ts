/** Reads the command line of `npm run bench`. */

import { existsSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { THREAD_LAYOUTS, type ThreadLayout } from '../test/harness/thread-layout.ts'
import { catalogue, choose, type Entry } from './catalogue.ts'
import {
  BACKLOG_KINDS,
  CONSUMER_KINDS,
  type Effort,
  type Options,
  SYSTEM_NAMES,
} from './scenarios/scenario.ts'

export const HELP = `Measures RingLedger on this machine.

usage: npm run bench -- [micro|scenario|peers|kinds|growth|operations] [<name> ...] [options]
       npm run bench       throughput, latency and failover in two minutes, with a chart
       npm run bench -- publish --help      measures and writes docs/performance.md

  micro      single operations: p50 and p99 of their duration (per batch if they are very
             short), CPU time, operations and megabytes per second
  scenario   whole brokers under load, with an open-loop load unless stated otherwise
  peers      the same load on Apache RocketMQ (needs java and mvn), NATS JetStream
             (needs go) or another checkout, within one run, compared as ratios
  kinds      each kind of message, from the send until it is visible in its topic
  growth     the cost of idle broker groups
  operations failovers as real clients see them, maintenance and administration

With options and without a name it runs micro and scenario. 'scenario rates sizes'
or 'scenario/rates' select single benchmarks.

  --list                  lists all benchmarks
  --seconds <n>           how long to measure each point of a scenario (5)
  --rounds <n>            comparisons: number of rounds, of which the median counts (5)
                          peers checkout: number of starts
  --warm <n>              peers: seconds to warm up a Java system in each round (60)
  --threads <layout>      brokers run with threads=folded or separate; 'both' measures one
                          after the other (the brokers' default for this machine)
  --with <name=value>     a parameter of a scenario; can be repeated. --list shows them
  --json <file>           also writes the results and the machine to a file
  --html <file>           writes a report with charts, in a single file
  --charts <directory>    writes each chart as an SVG file
  --baseline <file>       compares ratios with an earlier run and exits with 1 when one has
                          fallen by more than 15 %. 'machine' stands for the file
                          bench/baselines/<kind of machine>.json
  --save-baseline <file>  writes the ratios of this run to the file
  --quick                 a smoke test, whose results mean nothing
  --help                  shows this text

For some benchmarks only:

  --set <key=value>       a setting for RingLedger's brokers; can be repeated
  --checkout <directory>  scenario: runs the brokers of another installed checkout
                          peers checkout, failover: the one to compare with (the best release)
                          kinds due-timers, operations live-traffic: one to compare with (none)
                          kinds cost: the same; deprecated, use peers checkout
  --consumer <kind>       scenario: pull, pop or grpc (pull)
                          peers checkout: deprecated, use --with loads
  --systems <list>        peers: some of apache,nats-synced,nats (all)
  --backlog <list>        catch-up: some of sparse,dense (all)
  --log-mib <n>           MiB of message bodies in the backlog's log (512)
  --readers <n>           scenario catch-up: consumer groups that read the backlog, up to 1000 (1)
  --read-delay-us <n>     scenario catch-up: added to each read of a log segment; needs gcc (0)

Compare throughput and latency only between consecutive runs on an idle machine.
Ratios within a run and CPU times can also be compared between days.
docs/benchmarks.md describes the methods.
`

export class UsageError extends Error {}

export interface Arguments {
  readonly entries: readonly Entry[]
  readonly effort: Effort
  /** Each scenario runs once with each; undefined is the brokers' default. */
  readonly layouts: readonly (ThreadLayout | undefined)[]
  readonly json: string | undefined
  readonly html: string | undefined
  readonly charts: string | undefined
  readonly baseline: string | undefined
  readonly saveBaseline: string | undefined
  readonly list: boolean
  readonly help: boolean
}

const MAX_READERS = 1000
const QUICK = { quick: true, seconds: 1, rounds: 1, warmSeconds: 1 }

const OPTIONS = {
  seconds: { type: 'string', default: '5' },
  rounds: { type: 'string', default: '5' },
  warm: { type: 'string', default: '60' },
  threads: { type: 'string' },
  json: { type: 'string' },
  html: { type: 'string' },
  charts: { type: 'string' },
  set: { type: 'string', multiple: true },
  with: { type: 'string', multiple: true },
  checkout: { type: 'string' },
  consumer: { type: 'string' },
  systems: { type: 'string' },
  backlog: { type: 'string' },
  'log-mib': { type: 'string' },
  readers: { type: 'string' },
  'read-delay-us': { type: 'string' },
  baseline: { type: 'string' },
  'save-baseline': { type: 'string' },
  quick: { type: 'boolean', default: false },
  list: { type: 'boolean', default: false },
  help: { type: 'boolean', short: 'h', default: false },
} as const

const OWN = ['scenario/catch-up', 'scenario/end-to-end']
const COMPARED = ['peers/catch-up', 'peers/end-to-end', 'peers/headline']
const CATCH_UP = ['scenario/catch-up', 'peers/catch-up', 'peers/headline']
const OPERATIONS = ['transfer', 'follower-catch-up', 'client-pauses', 'retention']
const RECOVERY = ['scenario/failover', ...OPERATIONS.map((name) => `operations/${name}`)]
const PAIRED = [
  'peers/checkout',
  'peers/failover',
  'kinds/cost',
  'kinds/due-timers',
  'operations/live-traffic',
  'operations/page-cache',
]

/** Other benchmarks reject these options, because ignoring one would give misleading results. */
const TAKEN_BY = {
  set: [
    ...OWN,
    ...COMPARED,
    ...RECOVERY,
    ...PAIRED,
    'scenario/history',
    'kinds/apache',
    'operations/distance',
  ],
  checkout: [...OWN, ...PAIRED, 'operations/retention'],
  consumer: [...OWN, 'scenario/history', 'peers/checkout'],
  systems: [...COMPARED, 'peers/secured'],
  backlog: CATCH_UP,
  'log-mib': [...CATCH_UP, 'kinds/apache'],
  readers: ['scenario/catch-up'],
  'read-delay-us': ['scenario/catch-up'],
}

type Values = { readonly set?: string[]; readonly with?: string[] } & {
  readonly [name in Exclude<keyof typeof TAKEN_BY, 'set'>]?: string
}

/** @throws UsageError with the reason */
export function readArguments(args: readonly string[]): Arguments {
  try {
    const { values, positionals } = parseArgs({
      args: [...args],
      allowPositionals: true,
      options: OPTIONS,
    })
    const entries = choose(catalogue(), positionals)
    const asked: Effort = {
      ...optionsOf(values, entries),
      quick: false,
      seconds: number('seconds', values.seconds, 0.1),
      rounds: number('rounds', values.rounds, 1),
      warmSeconds: number('warm', values.warm, 0),
    }
    return {
      entries,
      effort: values.quick ? { ...asked, ...QUICK } : asked,
      layouts: layoutsOf(values.threads),
      json: values.json,
      html: values.html,
      charts: values.charts,
      baseline: values.baseline,
      saveBaseline: values['save-baseline'],
      list: values.list,
      help: values.help,
    }
  } catch (error) {
    throw new UsageError(error instanceof Error ? error.message : String(error))
  }
}

function optionsOf(values: Values, entries: readonly Entry[]): Options {
  for (const [option, names] of Object.entries(TAKEN_BY)) {
    const other = entries.find(({ name }) => !names.includes(name))
    if (option in values && other !== undefined) {
      throw new Error(`--${option} is not an option of ${other.name}, only of ${names.join(', ')}`)
    }
  }
  const readers = number('readers', values.readers ?? '1', 1)
  if (!Number.isInteger(readers) || readers > MAX_READERS) {
    throw new Error(`--readers ${readers}: it must be a whole number of at most ${MAX_READERS}`)
  }
  return {
    consumer: oneOf('consumer', values.consumer ?? 'pull', CONSUMER_KINDS),
    backlogs: someOf('backlog', values.backlog, BACKLOG_KINDS),
    systems: someOf('systems', values.systems, SYSTEM_NAMES),
    settings: pairsOf('set', values.set),
    parameters: pairsOf('with', values.with),
    readDelayUs: Math.round(number('read-delay-us', values['read-delay-us'] ?? '0', 0)),
    logMib: number('log-mib', values['log-mib'] ?? '512', 1),
    readers,
    ...(values.checkout !== undefined && { checkout: checkoutOf(values.checkout) }),
  }
}

export function oneOf<T extends string>(name: string, text: string, known: readonly T[]): T {
  const found = known.find((one) => one === text)
  if (found !== undefined) return found
  throw new Error(`--${name} ${text}: it must be one of ${known.join(', ')}`)
}

/** The items of a list with commas; all known ones without a list. */
export function someOf<T extends string>(
  name: string,
  text: string | undefined,
  known: readonly T[],
): T[] {
  if (text === undefined) return [...known]
  return [...new Set(text.split(','))].map((one) => oneOf(name, one, known))
}

function pairsOf(option: string, texts: readonly string[] = []): Record<string, string> {
  const pairs = texts.map((text) => {
    const [, key, value] = /^([\w.-]+)=(.*)$/.exec(text) ?? []
    if (key !== undefined && value !== undefined) return [key, value]
    throw new Error(`--${option} ${text}: it must be key=value`)
  })
  return Object.fromEntries(pairs)
}

function checkoutOf(text: string): string {
  const directory = resolve(text)
  const parts = ['packages/cli/bin/mqbroker.mjs', 'node_modules']
  const missing = parts.find((part) => !existsSync(join(directory, part)))
  if (missing === undefined) return directory
  throw new Error(`--checkout ${text}: it is not an installed checkout, as ${missing} is missing`)
}

function layoutsOf(text: string | undefined): Arguments['layouts'] {
  if (text === undefined) return [undefined]
  const layouts = THREAD_LAYOUTS.filter((layout) => text === 'both' || text === layout)
  if (layouts.length > 0) return layouts
  throw new Error(`--threads ${text}: it must be folded, separate or both`)
}

export function number(name: string, text: string, lowest: number): number {
  const value = Number(text)
  if (text.trim() !== '' && Number.isFinite(value) && value >= lowest) return value
  throw new Error(`--${name} ${text}: it must be a number of at least ${lowest}`)
}
