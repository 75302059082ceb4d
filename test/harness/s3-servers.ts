/** SeaweedFS or MinIO as an S3 server on loopback, with one bucket and static credentials. */

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { ObjectStoreSettings } from '../../packages/tier/src/index.ts'
import { openObjectStore } from '../../packages/tier/src/index.ts'
import { freePorts } from '../support/ports.ts'
import { ROOT } from '../support/run-command.ts'
import { eventually } from './eventually.ts'
import { OwnProcess } from './line-process.ts'

// For this process and its children: the AWS SDK must never look for a metadata service.
process.env.AWS_EC2_METADATA_DISABLED = 'true'

export const S3_PROGRAM: 'minio' | 'weed' =
  process.env.RINGLEDGER_S3_SERVER === 'minio' ? 'minio' : 'weed'

const PORTS = ['s3', 'master', 'volume', 'filer'].flatMap((one) => [
  `${one}.port`,
  `${one}.port.grpc`,
])
const KEYS = { accessKey: 'test-access', secretKey: 'test-secret' }
const BUCKET = 'backups'

export interface S3Server {
  readonly settings: ObjectStoreSettings
  /** The lines of `broker.conf` for its bucket. */
  readonly brokerSettings: Readonly<Record<string, string>>
  /** Until `resume`, requests get no response. */
  pause(): void
  resume(): void
  stop(): Promise<void>
}

function startSeaweedFs(directory: string, ports: readonly number[]): OwnProcess {
  const config = join(directory, 's3.json')
  const identities = [{ name: 'test', credentials: [KEYS], actions: ['Admin'] }]
  writeFileSync(config, JSON.stringify({ identities }))
  return new OwnProcess({
    command: 'weed',
    args: [
      ...['server', `-dir=${directory}`, '-ip=127.0.0.1', '-ip.bind=127.0.0.1'],
      ...['-master.telemetry=false', '-master.peers=none', '-master.volumeSizeLimitMB=256'],
      ...['-volume.max=32', '-volume.preStopSeconds=0', '-volume.minFreeSpace=0'],
      ...['-s3', `-s3.config=${config}`, '-s3.port.iceberg=0'],
      ...PORTS.map((name, at) => `-${name}=${ports[at]}`),
    ],
    cwd: directory,
    logPath: join(directory, 'weed.log'),
  })
}

function startMinio(directory: string, [port]: readonly number[]): OwnProcess {
  const user = { MINIO_ROOT_USER: KEYS.accessKey, MINIO_ROOT_PASSWORD: KEYS.secretKey }
  return new OwnProcess({
    command: 'minio',
    args: [
      'server',
      '--address',
      `127.0.0.1:${port}`,
      '--certs-dir',
      join(directory, 'certs'),
      join(directory, 'data'),
    ],
    cwd: directory,
    env: { ...process.env, ...user, MINIO_BROWSER: 'off', MINIO_UPDATE: 'off' },
    logPath: join(directory, 'minio.log'),
  })
}

/** With versions, each of which Object Lock keeps for a day. */
async function createLockedBucket({ endpoint, region }: ObjectStoreSettings): Promise<true> {
  const sdk = createRequire(join(ROOT, 'packages/tier/package.json'))('@aws-sdk/client-s3')
  const credentials = { accessKeyId: KEYS.accessKey, secretAccessKey: KEYS.secretKey }
  const client = new sdk.S3({ endpoint, region, credentials, forcePathStyle: true })
  const Rule = { DefaultRetention: { Mode: 'COMPLIANCE', Days: 1 } }
  const ObjectLockConfiguration = { ObjectLockEnabled: 'Enabled', Rule }
  const { Buckets = [] } = await client.listBuckets({})
  if (Buckets.length === 0)
    await client.createBucket({ Bucket: BUCKET, ObjectLockEnabledForBucket: true })
  await client.putObjectLockConfiguration({ Bucket: BUCKET, ObjectLockConfiguration })
  client.destroy()
  return true
}

export async function startS3Server(): Promise<S3Server> {
  const directory = mkdtempSync(join(tmpdir(), `${S3_PROGRAM}-`))
  const ports = await freePorts(PORTS.length)
  const server = (S3_PROGRAM === 'minio' ? startMinio : startSeaweedFs)(directory, ports)
  const stop = async (): Promise<void> => {
    await server.end('SIGKILL')
    rmSync(directory, { recursive: true, force: true })
  }
  const endpoint = `http://127.0.0.1:${ports[0]}`
  const place = { endpoint, bucket: BUCKET, prefix: '', region: 'us-east-1', isPathStyle: true }
  const settings = { ...place, ...KEYS }
  const store = await openObjectStore(settings)
  // In SeaweedFS, the first write of an administrator creates the bucket, and needs all its parts.
  const write = async () => {
    if (S3_PROGRAM === 'minio') await createLockedBucket(settings)
    return await store.put('ready', Buffer.from('ready')).then(() => true)
  }
  await eventually(write, { what: `a write to ${S3_PROGRAM}`, pauseMs: 200 }).catch(
    async (error) => {
      await stop()
      throw error
    },
  )
  const brokerSettings = {
    objectStoreEndpoint: endpoint,
    objectStoreBucket: BUCKET,
    objectStorePathStyle: 'true',
    objectStoreAccessKey: KEYS.accessKey,
    objectStoreSecretKey: KEYS.secretKey,
  }
  const pause = (): void => server.signal('SIGSTOP')
  return { settings, brokerSettings, pause, resume: () => server.signal('SIGCONT'), stop }
}
