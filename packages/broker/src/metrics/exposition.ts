/**
 * Serializes samples in the Prometheus text format, in chunks, so that a broker with many topics
 * never holds the whole text. Label values come from users and are always escaped.
 */
import { METRICS, type MetricDefinition, widthOf } from './catalogue.ts'
import { OVERFLOW_LABEL, type SampleList, type SamplePiece } from './samples.ts'

export const CONTENT_TYPE = 'text/plain; version=0.0.4; charset=utf-8'
const SERIES_PER_PIECE = 100

/** `common` are labels of every series. */
export function* exposition(
  samples: SamplePiece,
  common: Readonly<Record<string, string>>,
): Generator<string> {
  let commonText = ''
  for (const [name, value] of Object.entries(common)) commonText += labelText(name, value)
  for (const [metric, definition] of Object.entries(METRICS)) {
    const list = samples.get(metric)
    if (list !== undefined) yield* familyText(metric, definition, list, commonText)
  }
}

function* familyText(
  metric: string,
  definition: MetricDefinition,
  list: SampleList,
  common: string,
): Generator<string> {
  const { type, help, labels } = definition
  const width = widthOf(definition)
  let text = `# HELP ${metric} ${escapeHelp(help)}\n# TYPE ${metric} ${type}\n`
  for (let series = 0; series * width < list.values.length; series++) {
    let own = common
    for (let index = 0; index < labels.length; index++) {
      own += labelText(labels[index] ?? '', list.labels[series * labels.length + index] ?? '')
    }
    text += seriesText(metric, definition, own, list.values, series * width)
    if (series % SERIES_PER_PIECE !== SERIES_PER_PIECE - 1) continue
    yield text
    text = ''
  }
  if (list.rest !== undefined) {
    text += seriesText(metric, definition, common + labelText(OVERFLOW_LABEL, 'true'), list.rest, 0)
  }
  yield text
}

/** The values of the series begin at `at`. */
function seriesText(
  metric: string,
  { bounds }: MetricDefinition,
  labels: string,
  values: readonly number[],
  at: number,
): string {
  if (bounds === undefined) return lineText(metric, labels, values[at] ?? 0)
  let count = 0
  let text = ''
  for (let bucket = 0; bucket <= bounds.length; bucket++) {
    count += values[at + bucket] ?? 0
    const bound = labelText('le', boundText(bounds[bucket]))
    text += lineText(`${metric}_bucket`, labels + bound, count)
  }
  const sum = values[at + bounds.length + 1] ?? 0
  return text + lineText(`${metric}_sum`, labels, sum) + lineText(`${metric}_count`, labels, count)
}

/** With a decimal point, as RocketMQ's broker writes it: Prometheus compares the texts. */
function boundText(bound: number | undefined): string {
  if (bound === undefined) return '+Inf'
  return Number.isInteger(bound) ? `${bound}.0` : String(bound)
}

/** Each label ends with a comma. */
function lineText(name: string, labels: string, value: number): string {
  return labels === '' ? `${name} ${value}\n` : `${name}{${labels.slice(0, -1)}} ${value}\n`
}

function labelText(name: string, value: string): string {
  return `${name}="${escapeLabel(value)}",`
}

function escapeLabel(value: string): string {
  return /[\\"\n]/.test(value)
    ? value.replace(/\\/g, '\\\\').replace(/"/g, '\\"').replace(/\n/g, '\\n')
    : value
}

function escapeHelp(help: string): string {
  return help.replace(/\\/g, '\\\\').replace(/\n/g, '\\n')
}
