/**
 * Draws results as horizontal bars: a section for each case, a row for each system, and a column
 * for each metric. Within a section, bars of the same unit have the same scale and start at zero.
 */

import type { Plot, Point } from '../scenarios/scenario.ts'
import { metricText, metricTitle, unitText } from './figures-table.ts'
import { escapeText } from './plot-svg.ts'

const WIDTH = 900
const MARGIN = 24
const BARS_LEFT = 220
const VALUE_WIDTH = 72
const HEAD_HEIGHT = 96
const SECTION_HEIGHT = 34
const ROW_HEIGHT = 24
const FOOT_HEIGHT = 40
const OURS = '#0b5fa5'
const OTHERS = '#b8bec6'
const NOTE = 'Each section has its own scale. Lower latency and higher throughput are better.'
const REJECTED_NOTE = '* Overloaded; rejected sends are not counted.'

export function barChart(plot: Plot, points: readonly Point[]): string {
  const columnWidth = (WIDTH - BARS_LEFT - MARGIN) / plot.figures.length
  const leftOf = (column: number): number => Math.round(BARS_LEFT + column * columnWidth)
  const parts = plot.figures.map((name, at) => text(leftOf(at), 90, metricTitle(name), 14, true))
  let note = NOTE
  let y = HEAD_HEIGHT
  for (const section of plot.bars ?? []) {
    const rows = points.filter(({ group }) => group === section)
    if (rows.length === 0) continue
    parts.push(`<path d="M${MARGIN} ${y + 4}H${WIDTH - MARGIN}" stroke="#e4e4e4"/>`)
    parts.push(text(MARGIN, y + 24, section, 14, true))
    y += SECTION_HEIGHT
    for (const [row, { label, figures }] of rows.entries()) {
      const isPartial = (figures.failed ?? 0) > 0
      if (isPartial) note = `${NOTE} ${REJECTED_NOTE}`
      parts.push(text(MARGIN, y + 13, isPartial ? `${label} *` : label, 14))
      for (const [column, name] of plot.figures.entries()) {
        const share = (figures[name] ?? 0) / largest(rows, plot.figures, name) || 0
        const width = Math.max(1, Math.round(share * (columnWidth - VALUE_WIDTH)))
        const [x, fill] = [leftOf(column), row === 0 ? OURS : OTHERS]
        parts.push(`<rect x="${x}" y="${y}" width="${width}" height="17" fill="${fill}"/>`)
        parts.push(text(x + width + 6, y + 13, metricText(name, figures[name]), 13))
      }
      y += ROW_HEIGHT
    }
  }
  const height = y + FOOT_HEIGHT
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${WIDTH} ${height}" role="img" font-family="system-ui, sans-serif">`,
    `<title>${escapeText(plot.title)}</title>`,
    `<rect width="${WIDTH}" height="${height}" fill="#ffffff"/>`,
    text(MARGIN, 36, plot.title, 24),
    text(MARGIN, 60, plot.x, 14),
    ...parts,
    text(MARGIN, height - 14, note, 12),
    '</svg>',
  ].join('\n')
}

/** The largest value with the unit of `metric`. */
function largest(rows: readonly Point[], metrics: readonly string[], metric: string): number {
  const alike = metrics.filter((name) => unitText(name) === unitText(metric))
  return Math.max(...rows.flatMap(({ figures }) => alike.map((name) => figures[name] || 0)))
}

function text(x: number, y: number, content: string, size: number, isBold = false): string {
  const weight = isBold ? ' font-weight="bold"' : ''
  return `<text x="${x}" y="${y}" font-size="${size}"${weight}>${escapeText(content)}</text>`
}
