/**
 * What a relay remembers across restarts: one file for each port, which names its broker group.
 * Clients keep their routes, so the port must lead to the same one afterwards. Invariants: a file
 * is whole or absent; of several relays that share the directory, only one can claim a port.
 */
import {
  accessSync,
  constants,
  existsSync,
  linkSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import {
  isIdentifier,
  LedgerError,
  makeDirectory,
  makePrivateOnWindows,
  PRIVATE_FILE,
  syncDirectory,
} from '@ringledger/base'
import type { Endpoint } from '../endpoint.ts'
import type { Binding } from './group-binding.ts'

export interface PortRecord extends Binding {
  readonly brokerName: string
  /** The name server port of the local relay that has chosen this port. */
  readonly chosenBy?: number | undefined
}

const VERSION = 1

export class PortFiles {
  readonly #directory: string

  /** @throws LedgerError BAD_CONFIG */
  constructor(directory: string) {
    this.#directory = directory
    try {
      makePrivateOnWindows(directory)
      makeDirectory(directory)
      accessSync(directory, constants.W_OK)
    } catch (error) {
      const line = `cannot write to ${directory} (${(error as Error).message}); set --state-dir`
      throw new LedgerError('BAD_CONFIG', line)
    }
  }

  pathOf({ host, port }: Endpoint): string {
    return join(this.#directory, `${port}-${encodeURIComponent(host)}.json`)
  }

  has(endpoint: Endpoint): boolean {
    return existsSync(this.pathOf(endpoint))
  }

  /** @throws LedgerError CORRUPT */
  read(endpoint: Endpoint): PortRecord | undefined {
    const path = this.pathOf(endpoint)
    try {
      return recordOf(readFileSync(path, 'utf8'))
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined
      const line = `cannot read ${path} (${(error as Error).message}); delete it, and the relay binds that port anew`
      throw new LedgerError('CORRUPT', line)
    }
  }

  /** The ports that the local relay at `owner` has chosen, by broker name. @throws LedgerError CORRUPT */
  chosenBy(owner: Endpoint): Map<string, number> {
    const ports = new Set(readdirSync(this.#directory).map((name) => Number.parseInt(name, 10)))
    const chosen = new Map<string, number>()
    for (const port of ports) {
      const record = this.read({ host: owner.host, port })
      if (record?.chosenBy === owner.port) chosen.set(record.brokerName, port)
    }
    return chosen
  }

  /** Does nothing if the port has a file already. */
  claim(endpoint: Endpoint, record: PortRecord): void {
    try {
      this.#publish(endpoint, record, linkSync)
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'EEXIST') throw error
    }
  }

  write(endpoint: Endpoint, record: PortRecord): void {
    this.#publish(endpoint, record, renameSync)
  }

  remove(endpoint: Endpoint): void {
    rmSync(this.pathOf(endpoint), { force: true })
  }

  #publish(endpoint: Endpoint, record: PortRecord, move: typeof renameSync): void {
    const draft = join(this.#directory, `draft-${process.pid}`)
    try {
      // A crash may have left it as a second name of a port's file.
      rmSync(draft, { force: true })
      writeFileSync(draft, `${JSON.stringify({ version: VERSION, ...record })}\n`, {
        flush: true,
        mode: PRIVATE_FILE,
      })
      move(draft, this.pathOf(endpoint))
    } finally {
      rmSync(draft, { force: true })
    }
    syncDirectory(this.#directory)
  }
}

function recordOf(text: string): PortRecord {
  const { version, brokerName, groupId, nameServers, chosenBy } = JSON.parse(text) ?? {}
  const isValid =
    version === VERSION &&
    typeof brokerName === 'string' &&
    isIdentifier(groupId) &&
    Array.isArray(nameServers) &&
    nameServers.every((one) => typeof one === 'string') &&
    (chosenBy === undefined || Number.isInteger(chosenBy))
  if (!isValid) throw new Error(`it is not a port's record of version ${VERSION}`)
  return { brokerName, groupId, nameServers, chosenBy }
}
