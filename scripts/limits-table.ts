/** The text of docs/reference/limits.md, from the table of capacity limits. */
import { LIMIT_WARNING_RATIO, LIMITS, type Limit } from '../packages/base/src/limits.ts'

function capacityText({ capacity, unit }: Limit): string {
  if (typeof capacity === 'string') return capacity
  return unit === 'bytes' ? `${capacity / 2 ** 20} MiB` : capacity.toLocaleString('en-US')
}

export function limitsDoc(): string {
  const rows = Object.entries<Limit>(LIMITS).map(([name, limit]) => {
    return `| \`${name}\` | ${limit.what} | ${capacityText(limit)} | ${limit.effect} |`
  })
  return `# Capacity limits

<!-- Generated from packages/base/src/limits.ts by npm run docs. -->

All clients of a server share these capacities. From ${LIMIT_WARNING_RATIO * 100}% on,
\`mqadmin doctor\` prints the remedy, and the alert \`LimitNearlyReached\` fires. It reads the
metrics \`ringledger_limit_used\` and \`ringledger_limit_capacity\`, whose label \`limit\` has the
name. Name servers export no metrics, so only \`doctor\` shows their limits.

| Name | Limit on | Capacity | At the limit |
|---|---|---|---|
${rows.join('\n')}

Queues of requests in flight are bounded too. A full one responds with \`SYSTEM_BUSY\`, empties by
itself, and shows in \`ringledger_busy_answers_total\`. A full cache costs only time.

See docs/concepts/delivery.md for the size limits of a message, docs/operate/quotas.md for rates,
and docs/operate/full-disk.md for a full disk.

## Input limits

Time and memory for parsing grow linearly with the input. An input above a limit is rejected.
A filter's cost for a message is linear too, except that each \`CONTAINS\` reads its property again.

| Input | Limits |
|---|---|
| SQL92 filter | 131,072 characters; 2,000 operators and parentheses |
| nesting in a filter | 99 levels of parentheses, \`NOT\` and signs |
| tag expression | 1,000 tags |
| remoting frame | 16 MiB, of which 1 MiB for the header |
| JSON in fastjson's dialect | 200 levels; 400 characters per number; no object key in a key |
| batch acknowledgement | 10,000 entries, or 1,024 with gRPC |
| broker registration | 200,000 topics; 64 MiB after decompression |
| protobuf message | 100,000 fields |
| HTTP/2 frame | 16 KiB; 256 pings, settings or empty frames per read |
| HTTP/2 header block | 32 KiB, and 64 KiB decoded |
| frame between replicas | 32 MiB |
`
}
