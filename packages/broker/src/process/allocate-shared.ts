/** Allocates the memory that the threads of one broker share. */

import { SPREADS_CONNECTIONS } from '@ringledger/base'
import { allocateLedgerShared } from '@ringledger/engine/log-memory'
import { spareAddressOf } from '@ringledger/hot-path'
import { PlainIoWords } from '@ringledger/plain-log'
import type { NodeSettings } from '@ringledger/settings'
import { allocateWriter } from '@ringledger/store/shared'
import { Doorbell, Histogram, SpscRing } from 'sharedarraybuffer-ringbuffer'
import { SEND_TIME_BOUNDS_MS } from '../metrics/bounds.ts'
import { allocateCoreCounters, allocateRejections } from '../metrics/core-counters.ts'
import { ledgerSettingsOf } from '../settings/ledger-settings.ts'
import { allocateClientMemory } from '../shared/client-memory.ts'
import {
  PORT_RING_BYTES,
  RESPONSE_RING_BYTES,
  requestRingBytes,
} from '../shared/core-port-frames.ts'
import { spareWorkBytes } from '../shared/packers.ts'
import { allocatePulses } from '../shared/pulses.ts'
import { CLIENT_RING_BYTES, READ_RING_BYTES } from '../shared/read-frames.ts'
import { allocateReader, cacheSizesOf } from '../shared/reader-port.ts'
import { type BrokerShared, CORE_STATE_BYTES, type NetworkWorkerShared } from '../shared/wiring.ts'

export function allocateShared(settings: NodeSettings): BrokerShared {
  const workers = countNetworkWorkers(settings)
  const brokerBell = Doorbell.allocate()
  const cacheSizes = cacheSizesOf(settings.readCacheSizeBytes)
  const spareBytes = spareWorkBytes(cacheSizes, workers)
  const ledger = allocateLedgerShared(ledgerSettingsOf(settings), spareBytes)
  const { workMemory: work } = ledger
  const spare = work && { buffer: work.buffer, offset: spareAddressOf(work, spareBytes) }
  return {
    ...ledger,
    brokerBell,
    reader: allocateReader(cacheSizes, brokerBell, spare),
    writer: allocateWriter(brokerBell),
    clientMemory: allocateClientMemory(settings.clientMemorySizeBytes),
    coreToBroker: SpscRing.allocate(workers === 0 ? requestRingBytes(settings) : PORT_RING_BYTES),
    brokerToCore: SpscRing.allocate(PORT_RING_BYTES),
    networkWorkers: Array.from({ length: workers }, () => allocateNetworkWorker(settings)),
    coreState: new SharedArrayBuffer(CORE_STATE_BYTES),
    coreCounters: allocateCoreCounters(),
    rejections: allocateRejections(),
    sendTimes: Histogram.allocate(SEND_TIME_BOUNDS_MS),
    pulses: allocatePulses(workers),
    plainIo: PlainIoWords.allocate(),
  }
}

function countNetworkWorkers({ threads, networkThreads }: NodeSettings): number {
  if (threads === 'folded') return 0
  return SPREADS_CONNECTIONS ? Math.max(1, networkThreads) : 1
}

function allocateNetworkWorker(settings: NodeSettings): NetworkWorkerShared {
  return {
    bell: Doorbell.allocate(),
    reads: SpscRing.allocate(READ_RING_BYTES),
    toClients: SpscRing.allocate(CLIENT_RING_BYTES),
    toBroker: SpscRing.allocate(requestRingBytes(settings)),
    fromBroker: SpscRing.allocate(RESPONSE_RING_BYTES),
  }
}
