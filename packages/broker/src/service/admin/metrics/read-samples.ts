/** Metrics of the read path: where messages come from, what the disk does, and who reads cold. */
import type { MetricSamples } from '../../../metrics/samples.ts'
import type { Needs } from '../context.ts'

export function addReadSamples(
  { settings, store }: Needs<'settings' | 'store'>,
  samples: MetricSamples,
): void {
  const { coldReads, reader, reads, recentLog } = store
  const { stats } = reads
  for (const [source, count] of Object.entries(reader.readCounts)) {
    samples.add('ringledger_message_reads_total', count, source)
  }
  samples.add('ringledger_read_cache_misses_total', stats.misses)
  samples.add('ringledger_read_cache_bytes', recentLog.usedBytes, 'recent')
  samples.add('ringledger_read_cache_bytes', reads.usedBytes, 'files')
  samples.add('ringledger_read_cache_limit_bytes', settings.readCacheSizeBytes)
  samples.add('ringledger_pending_write_bytes', store.unwrittenBytes)
  samples.add('ringledger_waiting_reads', reads.waitingCount)
  samples.addHistogram('ringledger_disk_read_seconds', stats.counts, stats.totalMs / 1_000)
  samples.add('ringledger_disk_read_bytes_total', stats.totalBytes)
  for (const [reason, count] of stats.blocking) {
    samples.add('ringledger_blocking_reads_total', count, reason)
  }
  for (const [group, { totalBytes }] of coldReads.readers) {
    samples.add('ringledger_cold_read_bytes_total', totalBytes, group)
  }
}
