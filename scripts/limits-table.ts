/** The text of docs/reference/limits.md, from the table of capacity limits. */
import { LIMIT_WARNING_RATIO, LIMITS, type Limit } from '../packages/base/src/limits.ts'

function capacityText({ capacity, unit }: Limit): string {
  if (typeof capacity === 'string') return capacity
  return unit === 'bytes' ? `${capacity / 2 ** 20} MiB` : capacity.toLocaleString('en-US')
}

export function limitsDoc(): string {
  const rows = Object.entries<Limit>(LIMITS).map(([name, limit]) => {
    const remedy = limit.remedy.replace(/mqadmin .*?(?=[,.;] |$)/g, '`$&`')
    return `| \`${name}\` | ${limit.what} | ${capacityText(limit)} | ${limit.effect} | ${remedy} |`
  })
  return `# Capacity limits

<!-- Generated from packages/base/src/limits.ts by npm run docs. -->

All clients of a server share these capacities. The [metrics](../operate/metrics.md) \`ringledger_limit_used\` and
\`ringledger_limit_capacity\` show each of them, with its name in the label \`limit\`. From ${LIMIT_WARNING_RATIO * 100}% on,
[\`mqadmin doctor\`](../operate/doctor.md) prints the remedy, and the alert \`LimitNearlyReached\` fires.

| Name | Limit on | Capacity | At the limit | Remedy |
|---|---|---|---|---|
${rows.join('\n')}

Other pages describe the [size limits of a message](../concepts/delivery.md#size-limits), [quotas](../operate/quotas.md) and a
[full disk](../operate/troubleshooting.md#full-disk).
`
}
