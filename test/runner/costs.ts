/** The record of what each test file and program costs, from which runs are scheduled. */
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

export interface Cost {
  readonly seconds: number
  /** Including the processes that it starts. */
  readonly cpuSeconds: number
}

export type Costs = Map<string, Cost>

const PATH = join(import.meta.dirname, 'costs.tsv')
const HEADER = 'seconds\tCPU seconds\tfile or program\n'

export function recordedCosts(): Costs {
  const rows = readFileSync(PATH, 'utf8').matchAll(/^([\d.]+)\t([\d.]+)\t(.+)$/gm)
  const costs: Costs = new Map()
  for (const [, seconds, cpuSeconds, name = ''] of rows) {
    costs.set(name, { seconds: Number(seconds), cpuSeconds: Number(cpuSeconds) })
  }
  return costs
}

/** Replaces the rows of `measured`, and drops those of whatever no longer exists. */
export function recordCosts(measured: Costs, existing: ReadonlySet<string>): void {
  const rows = [...new Map([...recordedCosts(), ...measured])]
    .filter(([name]) => existing.has(name))
    .sort(([left], [right]) => (left < right ? -1 : 1))
    .map(([name, cost]) => `${cost.seconds.toFixed(1)}\t${cost.cpuSeconds.toFixed(1)}\t${name}\n`)
  writeFileSync(PATH, HEADER + rows.join(''))
}

export function costText({ seconds, cpuSeconds }: Cost): string {
  return `${seconds.toFixed(1)} s, ${cpuSeconds.toFixed(1)} s of CPU time`
}
