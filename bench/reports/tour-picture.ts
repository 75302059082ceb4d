/**
 * The chart of the default run: this machine's throughput beside that of other systems, which comes
 * from the comparison in docs/performance.md and was measured on the machine that the page names.
 */
import { readFileSync } from 'node:fs'
import type { Outcome } from '../scenarios/scenario.ts'
import { mediansOf } from './page-tables.ts'
import { escapeText } from './plot-svg.ts'
import { type Machine, machineLine } from './report.ts'

export interface Bar {
  readonly name: string
  readonly perSecond: number
}

const PAGE = new URL('../../docs/performance.md', import.meta.url)
const WIDTH = 900
const BAR_LEFT = 330
const BAR_RIGHT = 760
const FIRST_BAR = 130
const BAR_STEP = 44
const OURS = '#0b5fa5'
const OTHERS = '#b8bec6'
const SYNC_NOTE =
  'RingLedger and "synced" acknowledge from the disks of a majority, the others from memory.'

/** The throughputs at 4 × 64, as the page has them. @throws Error when its table is not there */
export function ratesOf(page: string): Bar[] {
  const [row] = mediansOf(page, '4 × 64')
  if (row === undefined) throw new Error('docs/performance.md has no row 4 × 64')
  return [...row].flatMap(([name, perSecond]) => (perSecond > 0 ? [{ name, perSecond }] : []))
}

/** A result of the default run. */
export function tourMetric({ points }: Outcome, name: string): number {
  return points.find(({ figures }) => name in figures)?.figures[name] ?? Number.NaN
}

export function tourHeadline(outcome: Outcome): string {
  const throughput = Math.round(tourMetric(outcome, 'messagesPerSecond')).toLocaleString('en-US')
  const p99 = tourMetric(outcome, 'endToEndP99Ms').toFixed(1)
  return `${throughput} msg/s; end-to-end p99 of ${p99} ms at 5,000 msg/s`
}

export function tourPicture(
  outcome: Outcome,
  host: Machine,
  page: string = readFileSync(PAGE, 'utf8'),
): string {
  const here = {
    name: 'RingLedger, this machine',
    perSecond: tourMetric(outcome, 'messagesPerSecond'),
  }
  const bars = [here, ...ratesOf(page)]
  const p50 = tourMetric(outcome, 'p50Ms').toFixed(2)
  const endToEnd = tourMetric(outcome, 'endToEndP50Ms').toFixed(1)
  const gap = Math.round(tourMetric(outcome, 'withoutAnswerMs'))
  const height = FIRST_BAR + bars.length * BAR_STEP + 60
  return [
    ...canvas(height, tourHeadline(outcome)),
    text(
      30,
      76,
      `End-to-end p50: ${endToEnd} ms. One send: ${p50} ms. Failover after kill -9: ${gap} ms.`,
      16,
    ),
    text(
      30,
      104,
      'Sends of 1 KiB per second, three replicas on one host. RingLedger syncs each to disk.',
      14,
    ),
    ...drawBars(bars),
    text(30, height - 34, `This machine: ${machineLine(host)}`, 11),
    text(30, height - 16, 'Grey: measured on the machine that docs/performance.md describes.', 11),
    '</svg>',
    '',
  ].join('\n')
}

/** The README's chart, docs/images/throughput.svg: only the results of the page. */
export function comparisonChart(page: string = readFileSync(PAGE, 'utf8')): string {
  const bars = ratesOf(page)
  const height = FIRST_BAR + bars.length * BAR_STEP + 40
  return [
    ...canvas(height, 'Send throughput, in messages per second'),
    text(30, 76, 'Three replicas, 1 KiB messages, 4 connections with 64 in flight each.', 16),
    text(30, 104, 'Replicas and load generator share one host. RocketMQ is in DLedger mode.', 16),
    ...drawBars(bars),
    text(30, height - 20, SYNC_NOTE, 13),
    '</svg>',
    '',
  ].join('\n')
}

function canvas(height: number, title: string): string[] {
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${WIDTH} ${height}" font-family="system-ui, sans-serif">`,
    `<title>${escapeText(title)}</title>`,
    `<rect width="${WIDTH}" height="${height}" fill="#ffffff"/>`,
    text(30, 46, title, 26),
  ]
}

/** The first bar is highlighted. */
function drawBars(bars: readonly Bar[]): string[] {
  const most = Math.max(...bars.map(({ perSecond }) => perSecond))
  return bars.flatMap(({ name, perSecond }, at) => {
    const y = FIRST_BAR + at * BAR_STEP
    const width = Math.max(1, Math.round(((BAR_RIGHT - BAR_LEFT) * perSecond) / most))
    const rate = Math.round(perSecond).toLocaleString('en-US')
    return [
      text(BAR_LEFT - 12, y + 20, name, 15, 'end'),
      `<rect x="${BAR_LEFT}" y="${y}" width="${width}" height="28" fill="${at === 0 ? OURS : OTHERS}"/>`,
      text(BAR_LEFT + width + 8, y + 20, rate, 15),
    ]
  })
}

function text(x: number, y: number, content: string, size: number, anchor = 'start'): string {
  return `<text x="${x}" y="${y}" font-size="${size}" text-anchor="${anchor}">${escapeText(content)}</text>`
}
