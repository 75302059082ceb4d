/** `ringledger sqs` in front of a cluster, and clients that can reach nothing else. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { SQS, type SQSClientConfig } from '@aws-sdk/client-sqs'
import type { Credentials } from '@ringledger/protocol'
import { freePorts } from '../support/ports.ts'
import type { Cluster } from './cluster.ts'
import { within } from './eventually.ts'
import { OwnProcess } from './line-process.ts'
import { programPath } from './programs.ts'

export const NO_USER: Credentials = { accessKey: 'any', secretKey: 'any' }

export interface RunningGateway {
  readonly endpoint: string
  /** It ends with the cluster. */
  readonly process: OwnProcess
  readonly logPath: string
}

/** Resolves when it has reached the cluster. `settings` are those of its configuration file. */
export async function startGateway(
  { directory, nameServer }: Pick<Cluster, 'directory' | 'nameServer'>,
  settings: Readonly<Record<string, string>> = {},
  checkout?: string,
): Promise<RunningGateway> {
  const [port] = await freePorts(1)
  const path = join(directory, `sqs-${port}.conf`)
  const lines = Object.entries(settings).map(([key, value]) => `${key}=${value}\n`)
  writeFileSync(path, lines.join(''), { mode: 0o600 })
  const logPath = join(directory, 'logs', `sqs-${port}.log`)
  const gateway = new OwnProcess({
    command: process.execPath,
    args: [
      programPath('quick-start', checkout),
      'sqs',
      '-n',
      nameServer,
      '--port',
      `${port}`,
      '-c',
      path,
    ],
    env: { ...process.env, RINGLEDGER_READY_FD: '3' },
    logPath,
  })
  const serving = new Promise<void>((resolve, reject) => {
    gateway.readSteps((step) => step === 'serving' && resolve())
    void gateway.ended().then(() => reject(new Error(`the gateway ended: see ${logPath}`)))
  })
  await within(serving, { what: 'the SQS gateway serves' })
  const scheme = settings['tls.server.mode'] === 'enforcing' ? 'https' : 'http'
  return { endpoint: `${scheme}://127.0.0.1:${port}`, process: gateway, logPath }
}

/** The SDK with its default retries. It looks for no credentials, region or defaults. */
export function sqsClient(
  endpoint: string,
  { accessKey, secretKey }: Credentials = NO_USER,
  options: SQSClientConfig = {},
): SQS {
  const credentials = { accessKeyId: accessKey, secretAccessKey: secretKey }
  return new SQS({
    endpoint,
    credentials,
    region: 'us-east-1',
    defaultsMode: 'standard',
    ...options,
  })
}

/** The whole environment of another client. No file or instance metadata adds to it. */
export function awsEnvironment(
  endpoint: string,
  directory: string,
  { accessKey, secretKey }: Credentials = NO_USER,
): NodeJS.ProcessEnv {
  return {
    PATH: process.env.PATH,
    HOME: process.env.HOME,
    AWS_ENDPOINT_URL: endpoint,
    AWS_ACCESS_KEY_ID: accessKey,
    AWS_SECRET_ACCESS_KEY: secretKey,
    AWS_REGION: 'us-east-1',
    AWS_DEFAULT_REGION: 'us-east-1',
    AWS_EC2_METADATA_DISABLED: 'true',
    AWS_CONFIG_FILE: join(directory, 'no-aws-config'),
    AWS_SHARED_CREDENTIALS_FILE: join(directory, 'no-aws-credentials'),
  }
}
