/**
 * Compares the ratios of a run with those of an earlier run on the same kind of machine. Only
 * ratios are compared, because throughputs depend on other work of the machine, while the ratio of
 * two throughputs within a run hardly does. A ratio that is missing although its scenario has run
 * counts as fallen.
 */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { Outcome } from '../scenarios/scenario.ts'
import type { Machine } from './report.ts'

/** By how much a ratio may fall. */
export const MAX_FALL = 0.15

export interface Baseline {
  readonly machine: Machine
  readonly startedAt: string
  /** The ratios of each scenario, by a name such as `scenario/nodes`. */
  readonly ratios: Readonly<Record<string, Readonly<Record<string, number>>>>
}

export interface Comparison {
  /** A line for each ratio. */
  readonly lines: readonly string[]
  /** The lines of ratios that have fallen too far or are missing. */
  readonly fallen: readonly string[]
}

/**
 * A name made of the processor and the number of cores. Only runs with the same name are compared.
 */
export function machineKind({ processor, cores }: Machine): string {
  const slug = processor.toLowerCase().replace(/[^a-z0-9]+/g, '-')
  return `${slug.replace(/^-|-$/g, '')}-x${cores}`
}

/** The path of a baseline. `machine` stands for the file of this kind of machine. */
export function baselinePath(given: string, machine: Machine): string {
  if (given !== 'machine') return given
  return fileURLToPath(new URL(`../baselines/${machineKind(machine)}.json`, import.meta.url))
}

/**
 * @throws Error with the path and the reason when the file is missing, is not a baseline or belongs
 * to another kind of machine.
 */
export function readBaseline(path: string, machine: Machine): Baseline {
  let read: unknown
  try {
    read = JSON.parse(readFileSync(path, 'utf8'))
  } catch (error) {
    throw new Error(
      `cannot read the baseline ${path}: ${error instanceof Error ? error.message : error}`,
    )
  }
  if (!isBaseline(read)) throw new Error(`${path} is not a baseline: it has no machine with ratios`)
  const [was, is] = [machineKind(read.machine), machineKind(machine)]
  if (was !== is)
    throw new Error(`the baseline ${path} is for the machine ${was}, but this is ${is}`)
  return read
}

/** Writes the ratios of a run. Ratios of other scenarios in the file are kept. */
export function writeBaseline(path: string, run: Baseline, before: Baseline | undefined): void {
  const ratios = { ...before?.ratios, ...run.ratios }
  const sorted = Object.fromEntries(Object.entries(ratios).sort(([a], [b]) => (a < b ? -1 : 1)))
  mkdirSync(dirname(path), { recursive: true })
  writeFileSync(path, `${JSON.stringify({ ...run, ratios: sorted }, null, 2)}\n`)
}

export function baselineOf(
  machine: Machine,
  startedAt: string,
  outcomes: readonly Outcome[],
): Baseline {
  const measured = outcomes.filter(({ ratios }) => Object.keys(ratios).length > 0)
  return {
    machine,
    startedAt,
    ratios: Object.fromEntries(measured.map(({ name, ratios }) => [name, ratios])),
  }
}

/** Compares the scenarios that have run. */
export function compare(baseline: Baseline, outcomes: readonly Outcome[]): Comparison {
  const lines: string[] = []
  const fallen: string[] = []
  for (const { name, ratios } of outcomes) {
    for (const [ratio, before] of Object.entries(baseline.ratios[name] ?? {})) {
      // After a division by zero there is no ratio.
      const now = Number.isFinite(ratios[ratio]) ? ratios[ratio] : undefined
      const line = `${name}, ${ratio}: ${changeText(before, now)}`
      lines.push(line)
      if (now === undefined || !(now >= before * (1 - MAX_FALL))) fallen.push(line)
    }
  }
  return { lines, fallen }
}

function changeText(before: number, now: number | undefined): string {
  if (now === undefined) return `${before.toFixed(3)} before, not measured now`
  const percent = (now / before - 1) * 100
  const sign = percent < 0 ? '−' : '+'
  return `${before.toFixed(3)} before, ${now.toFixed(3)} now (${sign}${Math.abs(percent).toFixed(0)} %)`
}

function isBaseline(read: unknown): read is Baseline {
  if (typeof read !== 'object' || read === null) return false
  const { machine, ratios } = read as Partial<Baseline>
  if (typeof machine?.processor !== 'string' || typeof machine.cores !== 'number') return false
  if (typeof ratios !== 'object' || ratios === null) return false
  const values = Object.values(ratios).flatMap((scenario) => Object.values(scenario ?? {}))
  return values.every((value) => typeof value === 'number' && value > 0)
}
