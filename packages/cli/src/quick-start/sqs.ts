/** The quick start's gateway for SQS clients. The cluster also runs without it. */
import { formatProperties } from '@ringledger/base'
import { isSecure, securitySettings } from './certificates.ts'
import { writeMissing } from './config-files.ts'
import { type ClusterLayout, HOST } from './layout.ts'
import { runningPid } from './processes.ts'
import { startListening } from './start.ts'
import { brokerUsers } from './users.ts'

/** @throws LedgerError with the end of its log */
export async function startSqs(layout: ClusterLayout): Promise<void> {
  if (runningPid(layout.sqs) !== undefined) return
  const tls = securitySettings(layout).filter(([key]) => !key.startsWith('tls.peer.'))
  const keys = brokerUsers(layout).filter(([key]) => key.startsWith('innerClient'))
  const settings = formatProperties(
    isSecure(layout) ? [...tls, ['tls.enable', 'true'], ...keys] : [],
  )
  const head = "# The SQS gateway's TLS settings and credentials (docs/develop/sqs.md).\n"
  writeMissing(layout.sqs.configPath, `${head}${settings}`)
  await startListening(layout.sqs)
}

/** Undefined unless it is running. */
export function sqsEndpointOf(layout: ClusterLayout): string | undefined {
  if (runningPid(layout.sqs) === undefined) return undefined
  return `${isSecure(layout) ? 'https' : 'http'}://${HOST}:${layout.sqs.port}`
}
