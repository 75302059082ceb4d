/** Writes docs/operate/metrics.md from the catalogue of metrics, so that they always agree. */
import { ABSENT_METRICS, METRICS } from './catalogue.ts'

const HEAD = `# Metrics

Each broker gives its metrics to Prometheus at \`http://127.0.0.1:5557/metrics\`.
[grafana-board.json](grafana-board.json) is a board for Grafana, and
[alert-rules.yml](alert-rules.yml) has rules for Prometheus.

For a Prometheus on another machine, set in \`broker.conf\`:

\`\`\`properties
metricsPromExporterHost=0.0.0.0
\`\`\`

and in \`prometheus.yml\`:

\`\`\`yaml
rule_files: [alert-rules.yml]
scrape_configs:
  - job_name: rocketmq
    static_configs:
      - targets: ['broker-0:5557', 'broker-1:5557', 'broker-2:5557']
\`\`\`

Several brokers on one machine take the ports 5557, 5558 and so on, in the order of their starts;
each says in its log which one it has. Name them all as targets: every series has the name of its
broker and member. With \`metricsPromExporterPort\` a broker has a port of its own, and does not
start if that is taken.

There is no access control: whoever reaches the port can read the names of topics and groups. All
settings are in [settings.md](settings.md): those that begin with \`metric\`.

The names are those of RocketMQ 5.5, so boards and rules that were made for it go on working. What
clients do is counted on the leader, so sums over all members are right. After a change of the
leader the next one begins at 0, as after a restart. A follower has the lag of consumers, too: take
the \`max\` over the members, not the sum.

An answer that needed more than 5 ms of a processor, because there are thousands of topics, is given
again for a hundred times as long: with frequent scrapes its figures are that old.

## OpenTelemetry

A broker can also send its metrics to a collector, every minute by default:

\`\`\`properties
metricsExporterType=OTLP_GRPC
metricsGrpcExporterTarget=http://collector:4317
\`\`\`

Without \`http://\` the connection is TLS. With \`metricsExporterType=LOG\` the broker writes them
to its log, as one line of JSON. The settings are those of RocketMQ. The port for Prometheus and
probes is there as well.

Apache's \`rocketmq-exporter\` works, too: it asks brokers for figures as \`mqadmin\` does, and it
is such a collector.

## For probes

| path | 200 when | otherwise |
|---|---|---|
| \`/-/healthy\` | the process is alive | |
| \`/-/ready\` | this member leads, or follows a leader | 503, and why |
| \`/-/leader\` | this member leads, also with a full disk; for load balancers | 503, and why |
| \`/-/writable\` | this member leads and takes writes | 503, and why |

## All metrics

Every series has the labels \`cluster\`, \`node_type\`, \`node_id\` (the broker's name) and
\`member\` (\`dLegerSelfId\`), and those of \`metricsLabel\`. If a metric has more series than
\`metricsOtelCardinalityLimit\`, the others are joined in one, which has the label
\`otel_metric_overflow="true"\`.

\`message_type\` is the type that the topic was created with, otherwise \`normal\`.

The time that 99 % of the sends need at most:

\`\`\`
histogram_quantile(0.99, sum by (le) (rate(ringledger_send_seconds_bucket[1m])))
\`\`\`

\`mqadmin brokerStatus\` shows the same for the last minute, in milliseconds: \`putLatency50\`,
\`putLatency99\` and \`putLatency999\`. They are in the table that request code 28 answers.

| metric | type | labels | meaning |
|---|---|---|---|
`

const ABSENT_HEAD = `
## Not here

These metrics of RocketMQ 5.5 have no counterpart. All others are above, with their labels, except
for \`otel_scope_name\`, which says nothing.

| metric | why |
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
