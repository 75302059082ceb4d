/** Writes what shows the published results: the performance page, the sizing guide, the READMEs. */
import { readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { UsageError } from '../../arguments.ts'
import { barChart } from '../bar-chart.ts'
import { PERFORMANCE_PAGE as PAGE } from '../page-tables.ts'
import { Figures } from './figures.ts'
import { Load, System } from './names.ts'
import { GROUPS, performancePage } from './performance-page.ts'
import { PUBLISHED_FILE, publishedResults } from './results.ts'
import { costsOf, SIZING_PAGE, sizingPage } from './sizing-page.ts'
import { writeSummaries } from './summaries.ts'

/** What {@link writePages} may change. */
export const WRITTEN_PATHS: readonly string[] = [
  PAGE,
  'README.md',
  'README.zh-CN.md',
  SIZING_PAGE,
  'docs/images',
]

/** @throws UsageError without the results from which the sizing guide and the charts are made */
export function checkPublishable(figures: Figures): void {
  const needed = [
    figures.median(System.GROUP, Load.SENDS, 'acknowledgedPerSecond'),
    ...Object.values(costsOf(figures)).map(({ allUs }) => allUs),
  ]
  if (needed.every(Number.isFinite)) return
  const systems = `"${System.GROUP}" and "${System.THREADS}"`
  throw new UsageError(`${PUBLISHED_FILE} needs the results of ${systems}; measure them first`)
}

/** From the published results of `root`. Deletes the charts that only the previous page showed. */
export function writePages(root: string): void {
  const results = publishedResults(root)
  const figures = new Figures(results)
  checkPublishable(figures)
  const files = {
    [PAGE]: performancePage(figures, results.conditions),
    'docs/images/end-to-end-latency.svg': latencyChart(figures),
  }
  const previous = readFileSync(join(root, PAGE), 'utf8')
  for (const [, chart] of previous.matchAll(/\]\((images\/[\w-]+\.svg)\)/g)) {
    rmSync(join(root, `docs/${chart}`), { force: true })
  }
  for (const [path, text] of Object.entries(files)) writeFileSync(join(root, path), text)
  writeDerivedPages(root)
}

/** The sizing guide and the READMEs, which also depend on other sources. */
export function writeDerivedPages(root: string): void {
  writeFileSync(join(root, SIZING_PAGE), sizingPage(costsOf(new Figures(publishedResults(root)))))
  writeSummaries(root)
}

function latencyChart(figures: Figures): string {
  const [group, metrics] = ['5,000 msg/s', ['p50Ms', 'p99Ms']]
  const points = GROUPS.map((label, at) => {
    return { group, at, label, figures: figures.medians(label, Load.END_TO_END, metrics) }
  })
  const x = 'From the scheduled send to the consumer, with three replicas.'
  return `${barChart({ title: 'End-to-end latency', x, figures: metrics, bars: [group] }, points)}\n`
}
