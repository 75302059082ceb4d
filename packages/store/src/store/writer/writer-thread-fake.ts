/** A writer thread for tests, behind the real ring. It runs only when the test steps it. */
import { join } from 'node:path'
import type { Disk } from '@ringledger/io/readers'
import { Doorbell } from 'sharedarraybuffer-ringbuffer'
import { DISPATCH_NOTE } from '../../constants.ts'
import { StoreWriter } from './store-writer.ts'
import { allocateWriter } from './writer-memory.ts'
import { WriterClient, WriterServer } from './writer-port.ts'

export class FakeWriterThread {
  readonly link: WriterClient
  readonly #server: WriterServer

  constructor(disk: Disk, rootDirectory: string) {
    const shared = allocateWriter(Doorbell.allocate())
    const checkpointPath = join(rootDirectory, DISPATCH_NOTE)
    this.link = new WriterClient(shared, () => {})
    this.#server = new WriterServer(
      shared,
      new StoreWriter({ disk, checkpointPath, maxOpenFiles: 4 }),
    )
  }

  /** Returns how many steps had something to do. */
  run(maxSteps: number = Number.POSITIVE_INFINITY): number {
    let count = 0
    while (count < maxSteps && this.#server.step()) count++
    return count
  }
}
