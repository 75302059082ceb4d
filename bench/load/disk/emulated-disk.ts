/** Controls the disk that test/gray/slow-process.c emulates below one broker. */
import { closeSync, openSync, readFileSync, writeFileSync, writeSync } from 'node:fs'
import { compiled } from '../../../test/gray/native.ts'
import { pause } from '../resilience/group.ts'

/** The fields of `struct disk`. */
const FIELDS = ['syncUs', 'pageUs', 'isStalled', 'servingCalls', 'servingNs'] as const
type Field = (typeof FIELDS)[number]
const FIELD_BYTES = 8

/** 16 µs per page are 250 MB/s. */
export const NETWORK_DISK = { syncUs: 2000, pageUs: 16, readDelayUs: 1000 } as const

export function slowReads(delayUs: number): NodeJS.ProcessEnv {
  const library = compiled('slow-process', 'library')
  return { LD_PRELOAD: library, RINGLEDGER_READ_DELAY_US: String(delayUs) }
}

export class EmulatedDisk {
  readonly #store: string
  readonly #path: string

  /** It adds no delay at first. */
  constructor(store: string) {
    this.#store = store
    this.#path = `${store}.disk`
    writeFileSync(this.#path, Buffer.alloc(FIELDS.length * FIELD_BYTES))
  }

  environment(readDelayUs: number): NodeJS.ProcessEnv {
    return { ...slowReads(readDelayUs), RINGLEDGER_DISK: this.#path, RINGLEDGER_STORE: this.#store }
  }

  /** From now on syncs take as long as on a network disk. */
  slowSyncs(): void {
    this.#set('syncUs', NETWORK_DISK.syncUs)
    this.#set('pageUs', NETWORK_DISK.pageUs)
  }

  async stall(durationMs: number): Promise<void> {
    this.#set('isStalled', 1)
    await pause(durationMs)
    this.#set('isStalled', 0)
  }

  /** The file calls of the broker, core and network threads so far. */
  servingCalls(): { count: number; totalMs: number } {
    const values = new BigInt64Array(Uint8Array.from(readFileSync(this.#path)).buffer)
    const get = (field: Field): number => Number(values[FIELDS.indexOf(field)])
    return { count: get('servingCalls'), totalMs: get('servingNs') / 1e6 }
  }

  #set(field: Field, value: number): void {
    const descriptor = openSync(this.#path, 'r+')
    const position = FIELDS.indexOf(field) * FIELD_BYTES
    writeSync(descriptor, BigInt64Array.of(BigInt(value)), 0, FIELD_BYTES, position)
    closeSync(descriptor)
  }
}
