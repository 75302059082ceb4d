/**
 * Serializes samples in the Prometheus text format, in chunks, so that a broker with many topics
 * never holds the whole text.
 */
import { labelsText, labelText, metricHead, seriesLine } from '@ringledger/network'
import { METRICS, type MetricDefinition, widthOf } from './catalogue.ts'
import { OVERFLOW_LABEL, type SampleList, type SamplePiece } from './samples.ts'

const SERIES_PER_PIECE = 100

/** `common` are labels of every series. */
export function* exposition(
  samples: SamplePiece,
  common: Readonly<Record<string, string>>,
): Generator<string> {
  const commonText = labelsText(common)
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
  let text = metricHead(metric, type, help)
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
  if (bounds === undefined) return seriesLine(metric, labels, values[at] ?? 0)
  let count = 0
  let text = ''
  for (let bucket = 0; bucket <= bounds.length; bucket++) {
    count += values[at + bucket] ?? 0
    const bound = labelText('le', boundText(bounds[bucket]))
    text += seriesLine(`${metric}_bucket`, labels + bound, count)
  }
  const sum = values[at + bounds.length + 1] ?? 0
  return (
    text + seriesLine(`${metric}_sum`, labels, sum) + seriesLine(`${metric}_count`, labels, count)
  )
}

/** With a decimal point, as RocketMQ's broker writes it: Prometheus compares the texts. */
function boundText(bound: number | undefined): string {
  if (bound === undefined) return '+Inf'
  return Number.isInteger(bound) ? `${bound}.0` : String(bound)
}
