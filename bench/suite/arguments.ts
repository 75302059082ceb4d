/** Reads the command line of `npm run bench`. */

import { parseArgs } from 'node:util'
import { THREAD_LAYOUTS, type ThreadLayout } from '../../test/harness/thread-layout.ts'
import { catalogue, choose, type Entry } from './catalogue.ts'
import type { Effort } from './scenario.ts'

export const HELP = `Measures RingLedger on this machine.

usage: npm run bench -- [micro|scenario|peers|growth] [<name> ...] [options]
       npm run bench       a tour of two minutes, which ends with a picture

  micro      single operations: median and 99th percentile of their time (per batch if they are
             very short), processor time, operations and megabytes per second
  scenario   whole brokers under load, with an open-loop load unless stated otherwise
  peers      the same load on Apache RocketMQ DLedger (needs java, mvn) and NATS JetStream
             (needs go), in turn within one run, compared as ratios
  growth     the cost of a longer log and of more queues, groups, connections and replicas

With options and without a name it runs micro and scenario. 'scenario rates sizes'
or 'scenario/rates' choose single ones.

  --list                  lists all benchmarks
  --seconds <n>           how long to measure each point of a scenario (5)
  --rounds <n>            peers: number of rounds, of which the median counts (5)
  --warm <n>              peers: seconds to warm up a Java system in each round (60)
  --messages <n>          growth: number of messages in the longest log (1000000)
  --threads <layout>      brokers run with threads=folded or separate; 'both' measures one
                          after the other (the brokers' default for this machine)
  --json <file>           also writes the figures and the machine to a file
  --html <file>           writes a report with plots, in a single file
  --baseline <file>       compares ratios with an earlier run and ends with 1 when one has
                          fallen by more than 15 %. 'machine' stands for the file
                          bench/baselines/<kind of machine>.json
  --save-baseline <file>  writes the ratios of this run to the file
  --quick                 only checks that everything works; the figures mean nothing
  --help                  shows this text

Compare rates and latencies only between runs that followed one another on a
machine with nothing else to do. Ratios within a run and processor times can be
compared between days as well. docs/benchmarks.md has more.
`

export class UsageError extends Error {}

export interface Arguments {
  readonly entries: readonly Entry[]
  readonly effort: Effort
  /** Each scenario runs once with each; undefined is the brokers' default. */
  readonly layouts: readonly (ThreadLayout | undefined)[]
  readonly json: string | undefined
  readonly html: string | undefined
  readonly baseline: string | undefined
  readonly saveBaseline: string | undefined
  readonly list: boolean
  readonly help: boolean
}

const QUICK: Effort = { quick: true, seconds: 1, rounds: 1, warmSeconds: 1, messages: 10_000 }

const OPTIONS = {
  seconds: { type: 'string', default: '5' },
  rounds: { type: 'string', default: '5' },
  warm: { type: 'string', default: '60' },
  messages: { type: 'string', default: '1000000' },
  threads: { type: 'string' },
  json: { type: 'string' },
  html: { type: 'string' },
  baseline: { type: 'string' },
  'save-baseline': { type: 'string' },
  quick: { type: 'boolean', default: false },
  list: { type: 'boolean', default: false },
  help: { type: 'boolean', short: 'h', default: false },
} as const

/** @throws UsageError with the reason */
export function readArguments(args: readonly string[]): Arguments {
  try {
    const { values, positionals } = parseArgs({
      args: [...args],
      allowPositionals: true,
      options: OPTIONS,
    })
    const asked: Effort = {
      quick: false,
      seconds: number('seconds', values.seconds, 0.1),
      rounds: number('rounds', values.rounds, 1),
      warmSeconds: number('warm', values.warm, 0),
      messages: number('messages', values.messages, 1000),
    }
    return {
      entries: choose(catalogue(), positionals),
      effort: values.quick ? QUICK : asked,
      layouts: layoutsOf(values.threads),
      json: values.json,
      html: values.html,
      baseline: values.baseline,
      saveBaseline: values['save-baseline'],
      list: values.list,
      help: values.help,
    }
  } catch (error) {
    throw new UsageError(error instanceof Error ? error.message : String(error))
  }
}

function layoutsOf(text: string | undefined): Arguments['layouts'] {
  if (text === undefined) return [undefined]
  const layouts = THREAD_LAYOUTS.filter((layout) => text === 'both' || text === layout)
  if (layouts.length > 0) return layouts
  throw new Error(`--threads ${text}: it must be folded, separate or both`)
}

function number(name: string, text: string, lowest: number): number {
  const value = Number(text)
  if (text.trim() !== '' && Number.isFinite(value) && value >= lowest) return value
  throw new Error(`--${name} ${text}: it must be a number of at least ${lowest}`)
}
