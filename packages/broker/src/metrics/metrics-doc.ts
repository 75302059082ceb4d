/** Generates docs/operate/metrics.md from the metrics catalogue, so that the two always agree. */
import { ABSENT_METRICS, METRICS } from './catalogue.ts'

const HEAD = `# Monitoring and metrics

Each broker serves Prometheus metrics at \`http://127.0.0.1:5557/metrics\`.
[grafana-board.json](../../deploy/grafana/grafana-board.json) is a Grafana dashboard, and
[alert-rules.yml](../../deploy/helm/files/alert-rules.yml) has alerting rules.
The same port serves the
[health check endpoints](containers.md#liveness-and-readiness-probes) \`/-/healthy\`, \`/-/ready\`,
\`/-/leader\` and \`/-/writable\`. \`npm run docs\` generates this page.

## Prometheus

For a Prometheus on another host, set in \`broker.conf\`:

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

- The port has no authentication, and discloses the names of topics and consumer groups.
- Several brokers on one host take the ports 5557, 5558 and so on in the order of their starts, and
  log which one. List them all as targets: every series names its broker group and replica.
  [\`metricsPromExporterPort\`](settings.md#metrics) fixes the port.
- The names are those of RocketMQ 5.5, so existing dashboards and rules keep working.
- Client traffic is counted on the leader, so sum it over the replicas. After a failover the new
  leader counts from 0, as after a restart.
- Followers also report consumer lag, but theirs can be stale. Use the leader's, as the alert rules
  do: add \`and on (cluster, node_id, member) ringledger_takes_writes == 1\` to the query.
- A response that takes more than 5 ms of CPU time, as with thousands of topics, is cached for 100
  times as long.

The p99 send latency is:

\`\`\`
histogram_quantile(0.99, sum by (le) (rate(ringledger_send_seconds_bucket[1m])))
\`\`\`

\`mqadmin brokerStatus\` and \`GET_BROKER_RUNTIME_INFO\` (28) report send latency for the last
minute, in ms, as \`putLatency50\`, \`putLatency99\` and \`putLatency999\`.

## OpenTelemetry

A broker can also push its metrics to a collector over OTLP, by default every 60 s:

\`\`\`properties
metricsExporterType=OTLP_GRPC
metricsGrpcExporterTarget=http://collector:4317
\`\`\`

Without \`http://\` the connection uses TLS. With \`metricsExporterType=LOG\` the broker writes its
metrics to the log, as one line of JSON. In both modes the Prometheus port stays open.

Apache's \`rocketmq-exporter\` works too, both when it queries brokers and as a collector.

## Logs

[Logs](logs.md) describes log levels, formats, and alerting on event codes.

## Metric reference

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
