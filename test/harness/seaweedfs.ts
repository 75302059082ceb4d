/** SeaweedFS as an S3 server on loopback, with one bucket and static credentials. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { ObjectStoreSettings } from '../../packages/tier/src/index.ts'
import { openObjectStore } from '../../packages/tier/src/index.ts'
import { freePorts } from '../support/ports.ts'
import { eventually } from './eventually.ts'
import { OwnProcess } from './line-process.ts'

// For this process and its children: the AWS SDK must never look for a metadata service.
process.env.AWS_EC2_METADATA_DISABLED = 'true'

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

export async function startSeaweedFs(): Promise<S3Server> {
  const directory = mkdtempSync(join(tmpdir(), 'seaweedfs-'))
  const ports = await freePorts(PORTS.length)
  const config = join(directory, 's3.json')
  const identities = [{ name: 'test', credentials: [KEYS], actions: ['Admin'] }]
  writeFileSync(config, JSON.stringify({ identities }))
  const server = new OwnProcess({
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
  const stop = async (): Promise<void> => {
    await server.end('SIGKILL')
    rmSync(directory, { recursive: true, force: true })
  }
  const endpoint = `http://127.0.0.1:${ports[0]}`
  const place = { endpoint, bucket: BUCKET, prefix: '', region: 'us-east-1', isPathStyle: true }
  const settings = { ...place, ...KEYS }
  const store = await openObjectStore(settings)
  // The first write of an administrator creates the bucket, and needs all parts of the server.
  const write = () => store.put('ready', Buffer.from('ready')).then(() => true)
  await eventually(write, { what: 'a write to SeaweedFS', pauseMs: 200 }).catch(async (error) => {
    await stop()
    throw error
  })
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
