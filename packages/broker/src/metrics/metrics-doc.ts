/** Generates docs/reference/metrics.md from the metrics catalogue, so that the two agree. */
import { ABSENT_METRICS, METRICS } from './catalogue.ts'

/** The folder of the guides, as seen from the generated page. */
const OPERATE = '../operate'

const HEAD = `# Metrics

[Monitoring](${OPERATE}/metrics.md) explains how to collect these metrics. \`npm run docs\` writes
this page.

Every series has the labels \`cluster\`, \`node_type\`, \`node_id\` (\`brokerName\`) and \`member\`
(\`dLegerSelfId\`), and those of \`metricsLabel\`. If a metric has more series than
\`metricsOtelCardinalityLimit\`, the rest is merged into one with the label
\`otel_metric_overflow="true"\`. \`message_type\` is the type of the topic, by default \`normal\`.

| Metric | Type | Labels | Meaning |
|---|---|---|---|
`

const ABSENT_HEAD = `
## Unsupported metrics

These metrics of RocketMQ 5.5 have no counterpart. All others are listed above, with all of their
labels except \`otel_scope_name\`.

| Metric | Reason |
|---|---|
`

export function metricsDoc(): string {
  const rows = Object.entries(METRICS).map(([name, { type, labels, help }]) => {
    const shown = labels.map((label) => `\`${label}\``).join(', ')
    return `| \`${name}\` | ${type} | ${shown} | ${help} |\n`
  })
  const absent = Object.entries(ABSENT_METRICS).map(([name, why]) => `| \`${name}\` | ${why} |\n`)
  return HEAD + rows.join('') + ABSENT_HEAD + absent.join('')
}
