/** Formats measurements as a table with suitable units, and describes the machine. */
import { execFileSync } from 'node:child_process'
import { cpus, loadavg, release, tmpdir, totalmem } from 'node:os'
import type { Measurement } from '../microbenchmarks/measure.ts'
import { digits } from './figures-table.ts'

export interface Machine {
  readonly processor: string
  readonly cores: number
  readonly memoryGib: number
  readonly kernel: string
  readonly node: string
  /** The load average of the last minute before the benchmark began. */
  readonly load: number
  readonly commit: string
  /** The directory for the files of the disk benchmarks. */
  readonly directory: string
}

export function machine(): Machine {
  const processors = cpus()
  return {
    processor: processors[0]?.model.trim() ?? 'unknown processor',
    cores: processors.length,
    memoryGib: Math.round(totalmem() / 1024 ** 3),
    kernel: release(),
    node: process.version,
    load: loadavg()[0] ?? 0,
    commit: commitOfCheckout(),
    directory: tmpdir(),
  }
}

export function machineLine(host: Machine): string {
  const parts = [
    `${host.cores} × ${host.processor}`,
    `${host.memoryGib} GiB`,
    `Linux ${host.kernel}`,
    `Node ${host.node}`,
    `load ${host.load.toFixed(1)}`,
    `files in ${host.directory}`,
    host.commit,
  ]
  return parts.filter((part) => part !== '').join(' · ')
}

/** Empty outside of a checkout. */
function commitOfCheckout(): string {
  try {
    const options = { cwd: import.meta.dirname, encoding: 'utf8', stdio: 'pipe' } as const
    return `commit ${execFileSync('git', ['rev-parse', '--short', 'HEAD'], options).trim()}`
  } catch {
    return ''
  }
}

const OPERATION_COLUMNS = 43
const NUMBER_COLUMNS = 12

export function tableHead(): string {
  return row('', ['median', 'p99', 'CPU time', 'ops/s', 'MB/s'])
}

export function tableRow(measurement: Measurement): string {
  const megabytes = measurement.megabytesPerSecond
  return row(`  ${measurement.operation}`, [
    formatTime(measurement.medianNs),
    formatTime(measurement.p99Ns),
    formatTime(measurement.processorNs),
    formatCount(measurement.operationsPerSecond),
    megabytes === undefined ? '' : formatCount(megabytes),
  ])
}

function row(name: string, cells: readonly string[]): string {
  const padded = cells.map((cell) => cell.padStart(NUMBER_COLUMNS)).join('')
  return `${name.padEnd(OPERATION_COLUMNS)}${padded}`.trimEnd()
}

/** Three digits and a unit. */
export function formatTime(nanoseconds: number): string {
  if (nanoseconds < 1e3) return `${digits(nanoseconds)} ns`
  if (nanoseconds < 1e6) return `${digits(nanoseconds / 1e3)} µs`
  return `${digits(nanoseconds / 1e6)} ms`
}

function formatCount(value: number): string {
  return Math.round(value).toLocaleString('en-US')
}
