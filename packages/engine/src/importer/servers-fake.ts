/** Ledgers in one process, whose membership, directories and addresses a test chooses freely. */
import { EventEmitter, once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { freePorts } from '../core/group-fake.ts'
import type { Ledger, LedgerMember, LedgerOptions } from '../shared/ledger.ts'
import { openLedger } from './open-ledger.ts'

interface TestContext {
  after(cleanUp: () => Promise<void>): void
}

/** Local servers, some of which are replicas of one Raft group. */
export class Servers {
  readonly running: Map<string, Ledger> = new Map()
  /** The log lines of each server since its last start. */
  readonly #lines = new Map<string, string[]>()
  readonly #events = new EventEmitter()
  readonly #root = mkdtempSync(join(tmpdir(), 'ringledger-members-'))
  readonly #ports: readonly number[]

  static async prepare(t: TestContext, count: number): Promise<Servers> {
    const servers = new Servers(await freePorts(count))
    t.after(() => servers.close())
    return servers
  }

  private constructor(ports: readonly number[]) {
    this.#ports = ports
  }

  member(id: string): LedgerMember {
    return { id, host: '127.0.0.1', port: this.#ports[Number(id.slice(1))] as number }
  }

  directory(name: string): string {
    return join(this.#root, name)
  }

  async start(id: string, options: Partial<LedgerOptions> = {}): Promise<Ledger> {
    const lines: string[] = []
    this.#lines.set(id, lines)
    const ledger = await openLedger({
      directory: this.directory(id),
      selfId: id,
      members: [this.member(id)],
      minimumFreeBytes: 1,
      electionTimeoutMs: 1_500,
      log: (_level, line) => {
        lines.push(line)
        this.#events.emit('line')
      },
      ...options,
    })
    this.running.set(id, ledger)
    return ledger
  }

  async leader(): Promise<Ledger> {
    const [first] = this.running.values()
    return this.running.get(await first!.waitForLeader()) as Ledger
  }

  /** Waits until the server's log since its last start matches. */
  async logged(id: string, expected: RegExp): Promise<void> {
    const lines = this.#lines.get(id) as string[]
    while (!expected.test(lines.join('\n'))) await once(this.#events, 'line')
  }

  joins(id: string): Promise<Ledger> {
    return this.start(id, { joins: true })
  }

  async stop(id: string): Promise<void> {
    await this.running.get(id)?.close()
    this.running.delete(id)
  }

  async close(): Promise<void> {
    await Promise.all([...this.running.keys()].map((id) => this.stop(id)))
    rmSync(this.#root, { recursive: true, force: true })
  }
}

/** There is no event for the admission of a new disk. */
export async function admitted(ledger: Ledger): Promise<void> {
  while (ledger.status().healing) await ledger.catchUp()
}

export async function textsOf(ledger: Ledger): Promise<string[]> {
  await ledger.catchUp()
  const texts: string[] = []
  for await (const { body } of ledger.read({ index: 0 })) texts.push(Buffer.from(body).toString())
  return texts
}
