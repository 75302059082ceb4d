/**
 * Writes the tables that a broker group migrates from earlier brokers to the log: topics, consumer
 * groups and offsets. The first leader does so before it serves. Invariant: the records count only
 * when they are complete; a leader that finds only some of them starts again.
 */
import { join } from 'node:path'
import { type Clock, type EventLog, LedgerError } from '@ringledger/base'
import { type Disk, NodeDisk, readText } from '@ringledger/io/readers'
import { TAKEN_OVER_FILE } from '@ringledger/plain-log/readers'
import type { CorePort } from '../shared/core-port-api.ts'
import { encodeStateMessage, readRecord, type StateRecord } from '../state/records.ts'
import type { StateView } from './context/store-view.ts'

export interface MigrationDependencies {
  readonly records: readonly StateRecord[]
  readonly port: Pick<CorePort, 'append'>
  readonly clock: Clock
  readonly storeHost: Buffer
  readonly state: Pick<StateView, 'takenOver'>
}

export class MigrationRecords {
  readonly #parts: MigrationDependencies
  #next = 0
  #term = -1

  constructor(parts: MigrationDependencies) {
    this.#parts = parts
  }

  /** Proposes the remaining records. True once all are in the log and applied. */
  complete(term: number): boolean {
    const { records, state, port, clock, storeHost } = this.#parts
    if (records.length === 0 || state.takenOver) return true
    if (term !== this.#term) {
      this.#term = term
      this.#next = 0
    }
    while (this.#next < records.length) {
      const record = records[this.#next] as StateRecord
      const message = encodeStateMessage(record, storeHost, clock.wallMs())
      // Rejected: this replica is no longer the leader, and the next leader starts again.
      if (!port.append(-1, message, () => {})) return false
      this.#next++
    }
    return false
  }
}

/**
 * Reads the records that the first start saved; none if there was no old log. @throws LedgerError
 * CORRUPT
 */
export function readMigrationRecords(
  rootDirectory: string,
  log: EventLog,
  disk: Disk = new NodeDisk(),
): StateRecord[] {
  const path = join(rootDirectory, 'config', TAKEN_OVER_FILE)
  const records = readText(disk, path, log, (text) => {
    const values = JSON.parse(text) as unknown
    if (!Array.isArray(values)) throw new LedgerError('CORRUPT', 'not a list of records')
    return values.map((value) => {
      const record = readRecord(value)
      if (typeof record === 'string') throw new LedgerError('CORRUPT', record)
      return record
    })
  })
  return records ?? []
}
