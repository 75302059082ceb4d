/** The scrape configuration of a site with users, and the token that its brokers require. */
import { formatHostPort } from '@ringledger/base'
import type { BrokerGroupPlan } from './broker-group-plan.ts'

/** The Helm chart takes the token from this key of its Secret. */
export const TOKEN_FILE = 'metrics-token'
export const SCRAPE_FILE = 'prometheus.yml'

export function scrapeFiles(
  servers: readonly string[],
  groups: readonly BrokerGroupPlan[],
  token: string,
): [name: string, text: string][] {
  const targets = servers.flatMap((host) =>
    groups.map(({ probePort: port }) => `          - '${formatHostPort({ host, port })}'\n`),
  )
  const config = `# For Prometheus (docs/operate/metrics.md), with the brokers' metricsToken.
scrape_configs:
  - job_name: rocketmq
    authorization:
      credentials: ${JSON.stringify(token)}
    static_configs:
      - targets:
${targets.join('')}`
  return [
    [SCRAPE_FILE, config],
    [TOKEN_FILE, token],
  ]
}
