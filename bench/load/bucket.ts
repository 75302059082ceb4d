/**
 * A bucket on loopback for benchmarks, on a thread of its own. It keeps packs in a temporary file,
 * discards the backup and lists nothing. It checks neither signatures nor checksums.
 */
import { once } from 'node:events'
import { Worker } from 'node:worker_threads'
import type { BucketCounts, BucketOptions } from './bucket.worker.ts'
import type { GroupOptions } from './resilience/group.ts'

export interface Bucket {
  /** What a broker group needs to use this bucket. */
  readonly access: Pick<GroupOptions, 'settings' | 'environment'>
  counts(): Promise<BucketCounts>
}

export async function withBucket<Result>(
  options: BucketOptions,
  run: (bucket: Bucket) => Promise<Result>,
): Promise<Result> {
  const worker = new Worker(new URL('./bucket.worker.ts', import.meta.url), { workerData: options })
  const counts = async (): Promise<BucketCounts> => {
    worker.postMessage('count')
    return (await once(worker, 'message'))[0]
  }
  try {
    const [port] = await once(worker, 'message')
    const settings = {
      objectStoreEndpoint: `http://127.0.0.1:${port}`,
      objectStoreBucket: 'bench',
      objectStorePathStyle: 'true',
      objectStoreAccessKey: 'bench',
      objectStoreSecretKey: 'bench',
    }
    const access = { settings, environment: { AWS_EC2_METADATA_DISABLED: 'true' } }
    return await run({ access, counts })
  } finally {
    await worker.terminate()
  }
}
