/**
 * The writer thread: writes, syncs and removes the store's files for the broker thread. `step` is
 * one round of its loop, so a worker and a simulation run the same code.
 */
import { join } from 'node:path'
import type { Disk } from '@ringledger/io/readers'
import { DISPATCH_NOTE } from '@ringledger/store/shared'
import { StoreWriter, WriterServer } from '@ringledger/store/writer'
import type { Doorbell } from 'sharedarraybuffer-ringbuffer'
import { PULSE_MS, pulseOf } from '../shared/pulses.ts'
import type { WriterWorkerData } from '../shared/wiring.ts'

export class WriterThread {
  readonly #server: WriterServer
  readonly #bell: Pick<Doorbell, 'wait'>
  readonly #pulse: () => void

  constructor(
    { writer, pulses, rootDirectory, maxOpenFiles }: WriterWorkerData,
    disk: Disk,
    bell: Pick<Doorbell, 'wait'>,
  ) {
    const checkpointPath = join(rootDirectory, DISPATCH_NOTE)
    this.#server = new WriterServer(writer, new StoreWriter({ disk, maxOpenFiles, checkpointPath }))
    this.#bell = bell
    this.#pulse = pulseOf(pulses, 'writer')
  }

  /** Makes a few file calls. False: there was nothing to do, and it has slept. */
  step(): boolean {
    this.#pulse()
    if (this.#server.step()) return true
    this.#bell.wait(PULSE_MS, this.#server.hasJobs)
    return false
  }
}
