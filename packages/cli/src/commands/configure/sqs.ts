/**
 * Generates the sqs.env of the SQS gateway's systemd unit. Invariant: the gateway reads the
 * brokers' own file, so their credentials and certificates are changed in one place.
 */
import { isIPv6 } from 'node:net'
import { formatHostPort } from '@ringledger/base'
import type { BrokerGroupPlan } from './broker-group-plan.ts'
import { DEFAULT_DIRECTORY } from './site-settings.ts'

const PORT = 9324
/** Below the relay's and the replicas' probe ports. */
const PROBE_PORT = 5555

export function sqsEnvironment(
  servers: readonly string[],
  groups: readonly BrokerGroupPlan[],
  hasTls: boolean,
): string {
  const file = groups.length === 1 ? 'broker' : groups[0]?.name
  const options = [
    `-c ${DEFAULT_DIRECTORY}/${file}.conf`,
    `--host ${servers.some(isIPv6) ? '::' : '0.0.0.0'} --port ${PORT}`,
    `--metrics 127.0.0.1:${PROBE_PORT}`,
    ...(hasTls ? ['tls.enable=true'] : []),
  ]
  return `# For ringledger-sqs.service, on each host of a replica.\nSQS_OPTIONS='${options.join(' ')}'\n`
}

export function sqsAdvice(servers: readonly string[], hasTls: boolean): string {
  const scheme = hasTls ? 'https' : 'http'
  const endpoints = servers.map((host) => `${scheme}://${formatHostPort({ host, port: PORT })}`)
  return `SQS clients can use any of ${endpoints.join(', ')} (docs/develop/sqs.md).\n`
}
