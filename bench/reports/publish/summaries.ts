/**
 * The READMEs' section on performance, and its chart. Invariant: their numbers are those of the
 * performance page, without the overloaded ones.
 */
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { mediansOf, PERFORMANCE_PAGE } from '../page-tables.ts'
import { comparisonChart } from '../tour-picture.ts'
import { System } from './names.ts'
import { fillTemplate } from './template.ts'

const READMES = {
  'README.md': { heading: 'Performance', template: 'readme' },
  'README.zh-CN.md': { heading: '性能', template: 'readme-zh-cn' },
} as const

const SINGLES = [System.SINGLE, System.SINGLE_APACHE]
const GROUPS = [System.GROUP, System.APACHE, System.NATS_SYNCED]
/** The templates name a cell by its key here and its column, as in `{{sends.1}}`. */
const ROWS: Readonly<Record<string, readonly [label: string, columns: readonly string[]]>> = {
  single: ['ordinary, msg/s', SINGLES],
  backlog: ['backlog, msg/s', SINGLES],
  grpc: ['their throughput, msg/s', [System.GRPC, System.GRPC_APACHE]],
  sends: ['4 × 64', GROUPS],
  latency: ['end-to-end p50, ms', GROUPS],
  failover: ['median, ms', ['result']],
}

export function writeSummaries(root: string): void {
  for (const [path, text] of summariesOf(root)) writeFileSync(join(root, path), text)
}

/** What the files of this checkout must contain, by their paths. */
export function summariesOf(root: string): Map<string, string> {
  const read = (path: string): string => readFileSync(join(root, path), 'utf8')
  const page = read(PERFORMANCE_PAGE)
  const files = new Map([['docs/images/throughput.svg', comparisonChart(page)]])
  for (const [path, { heading, template }] of Object.entries(READMES)) {
    files.set(path, withSection(read(path), heading, fillTemplate(template, numbersOf(page))))
  }
  return files
}

function withSection(text: string, heading: string, body: string): string {
  const section = new RegExp(`(?<=^## ${heading}\\n)[^]*?(?=^## )`, 'm')
  if (!section.test(text)) throw new Error(`the README has no section ${heading}`)
  return text.replace(section, () => `\n${body}\n`)
}

function numbersOf(page: string): Record<string, string> {
  const cells = Object.entries(ROWS).flatMap(([key, [label, columns]]) => {
    const row = mediansOf(page, label).find((one) => columns.every((column) => one.has(column)))
    if (row === undefined) throw new Error(`${PERFORMANCE_PAGE} has no row ${label} of ${columns}`)
    return columns.map((column, at) => [`${key}.${at}`, rounded(row.get(column) as number)])
  })
  const [, cores] = /on one host: (\d+) cores/.exec(page) ?? []
  return { ...Object.fromEntries(cells), cores }
}

/** With two digits, or in whole thousands. */
function rounded(value: number): string {
  if (Number.isNaN(value)) return '–'
  const maximumSignificantDigits = value < 100_000 ? 2 : 3
  return value.toLocaleString('en-US', { minimumSignificantDigits: 2, maximumSignificantDigits })
}
