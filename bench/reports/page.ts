/** Makes an HTML report of a run, in a single file without scripts or references to other files. */
import type { Measurement } from '../microbenchmarks/measure.ts'
import type { Outcome, Plot, Point } from '../scenarios/scenario.ts'
import { barChart } from './bar-chart.ts'
import type { Comparison } from './baseline.ts'
import { metricText, metricTitle, wording } from './figures-table.ts'
import { CurveStyles, escapeText, plotSvg } from './plot-svg.ts'
import { formatTime, type Machine, machineLine } from './report.ts'

export interface Run {
  readonly startedAt: string
  readonly quick: boolean
  readonly machine: Machine
  readonly measurements: readonly Measurement[]
  readonly outcomes: readonly Outcome[]
  /** Names of the benchmarks that failed. */
  readonly failed: readonly string[]
}

const STYLE = `
body { font: 15px/1.45 system-ui, sans-serif; margin: 2em auto; max-width: 1320px; padding: 0 1em }
table { border-collapse: collapse; margin: 0.6em 0 1.4em }
th, td { padding: 0.15em 0.8em; text-align: right; border-bottom: 1px solid #ddd }
th:first-child, td:first-child { text-align: left }
.plots { display: flex; flex-wrap: wrap; gap: 1em }
svg { width: 620px }
.bad { color: #b00020 }
`

export function page(run: Run, comparison: Comparison | undefined): string {
  const parts = [
    '<!doctype html>',
    '<html lang="en"><head><meta charset="utf-8"><title>RingLedger benchmarks</title>',
    `<style>${STYLE}</style></head><body>`,
    `<h1>${escapeText(headline(run))}</h1>`,
    `<p>${escapeText(run.startedAt)}<br>${escapeText(machineLine(run.machine))}</p>`,
  ]
  if (run.quick) parts.push('<p class="bad">Quick run: these results mean nothing.</p>')
  for (const name of run.failed) {
    parts.push(`<p class="bad">${escapeText(name)} could not be measured.</p>`)
  }
  if (comparison !== undefined) parts.push(comparisonPart(comparison))
  const styles = new CurveStyles()
  parts.push(...run.outcomes.map((outcome) => outcomePart(outcome, styles)))
  if (run.measurements.length > 0) parts.push(measurementsPart(run.measurements))
  parts.push('</body></html>', '')
  return parts.join('\n')
}

/** The charts of a run as SVG files, by names such as `peers-end-to-end-fan-out.svg`. */
export function chartFiles({ outcomes }: Pick<Run, 'outcomes'>): Map<string, string> {
  const styles = new CurveStyles()
  const files = outcomes.flatMap(({ name, plots, points }) =>
    plots.map((plot) => {
      const words = `${name} ${plot.title}`.toLowerCase().match(/[a-z0-9]+/g) ?? []
      return [`${words.join('-')}.svg`, `${chart(plot, points, styles)}\n`] as const
    }),
  )
  return new Map(files)
}

function chart(plot: Plot, points: readonly Point[], styles: CurveStyles): string {
  return plot.bars === undefined ? plotSvg(plot, points, styles) : barChart(plot, points)
}

function comparisonPart({ lines, fallen }: Comparison): string {
  const marked = new Set(fallen)
  const items = [...new Set([...fallen, ...lines])].map((line) => {
    return `<li${marked.has(line) ? ' class="bad"' : ''}>${escapeText(line)}</li>`
  })
  return `<h2>Comparison with the baseline</h2>\n<ul>\n${items.join('\n')}\n</ul>`
}

/** The highest throughput of the run, which is what people ask for first. */
function headline({ outcomes }: Run): string {
  const rates = outcomes.flatMap(({ name, points }) =>
    points.flatMap(({ label, figures }) =>
      Object.entries(figures)
        .filter(([metric]) => /(acknowledged|messages|peak|appended)PerSecond$/.test(metric))
        .map(([, perSecond]) => ({ perSecond, where: `${name}, ${label}` })),
    ),
  )
  const best = rates.sort((left, right) => right.perSecond - left.perSecond)[0]
  if (best === undefined) return 'RingLedger benchmarks'
  return `Up to ${metricText('', best.perSecond)} msg/s (${best.where})`
}

function outcomePart({ name, title, plots, points, ratios }: Outcome, styles: CurveStyles): string {
  const tables = [...tablesOf(points).values()].map(pointTable)
  const drawn = plots.map((plot) => chart(plot, points, styles))
  const ratioRows = Object.entries(ratios).map(([ratio, value]) => [
    wording(ratio),
    value.toFixed(3),
  ])
  return [
    `<h2>${escapeText(name)}</h2>`,
    `<p>${escapeText(title)}</p>`,
    drawn.length > 0 ? `<div class="plots">\n${drawn.join('\n')}\n</div>` : '',
    ...tables,
    ratioRows.length > 0 ? table(['ratio, higher is better', ''], ratioRows) : '',
  ].join('\n')
}

/** Puts points with the same group and results into one table. */
function tablesOf(points: readonly Point[]): Map<string, Point[]> {
  return Map.groupBy(points, ({ group, figures }) => `${group} ${Object.keys(figures).join()}`)
}

function pointTable(points: readonly Point[]): string {
  const [first] = points
  if (first === undefined) return ''
  const names = Object.keys(first.figures)
  const rows = points.map(({ label, figures }) => {
    return [label, ...names.map((name) => metricText(name, figures[name]))]
  })
  return table([first.group, ...names.map(metricTitle)], rows)
}

function measurementsPart(measurements: readonly Measurement[]): string {
  const rows = measurements.map((measurement) => [
    `${measurement.bench}: ${measurement.operation}`,
    formatTime(measurement.medianNs),
    formatTime(measurement.p99Ns),
    formatTime(measurement.processorNs),
    metricText('', measurement.operationsPerSecond),
    measurement.megabytesPerSecond === undefined
      ? ''
      : metricText('', measurement.megabytesPerSecond),
  ])
  const head = ['operation', 'median', 'p99', 'CPU time', 'ops/s', 'MB/s']
  return `<h2>micro</h2>\n${table(head, rows)}`
}

function table(head: readonly string[], rows: readonly (readonly string[])[]): string {
  const cells = (tag: string, texts: readonly string[]): string =>
    texts.map((content) => `<${tag}>${escapeText(content)}</${tag}>`).join('')
  const lines = rows.map((row) => `<tr>${cells('td', row)}</tr>`)
  return `<table>\n<tr>${cells('th', head)}</tr>\n${lines.join('\n')}\n</table>`
}
