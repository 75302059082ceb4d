/**
 * Three ledgers in one process, opened with `openLedger`, over connections that tests can sever.
 */
import { closeSync, mkdtempSync, openSync, readSync, rmSync, writeSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { assert } from '@ringledger/base'
import { freePorts } from '../core/group-fake.ts'
import type { Ledger, LedgerMember, LedgerOptions, LedgerStatus } from '../shared/ledger.ts'
import { LinkProxy } from './link-proxy-fake.ts'
import { openLedger } from './open-ledger.ts'

const LOOK_MS = 20

export class LedgerGroup {
  readonly ids: readonly string[] = ['n0', 'n1', 'n2']
  readonly ledgers: Map<string, Ledger> = new Map()
  readonly #root: string = mkdtempSync(join(tmpdir(), 'ringledger-ledgers-'))
  readonly #overrides: Partial<LedgerOptions>
  readonly #members = new Map<string, LedgerMember[]>()
  readonly #proxies = new Map<string, LinkProxy>()
  readonly #waiters = new Set<() => void>()

  private constructor(overrides: Partial<LedgerOptions>) {
    this.#overrides = overrides
  }

  /** With `cuttable`, connections use proxies on this thread, so that `isolate` can sever them. */
  static async open(
    overrides: Partial<LedgerOptions> = {},
    cuttable = false,
    witnessId = '',
  ): Promise<LedgerGroup> {
    const group = new LedgerGroup(overrides)
    const ports = await freePorts(group.ids.length)
    const portOf = (id: string): number => ports[group.ids.indexOf(id)] as number
    for (const self of group.ids) {
      const members: LedgerMember[] = []
      for (const id of group.ids) {
        // Either replica of a pair dials when the other is missing.
        const isCuttable = cuttable && self !== id
        const proxy = isCuttable ? await LinkProxy.open(portOf(id)) : undefined
        if (proxy !== undefined) group.#proxies.set(`${id} ${self}`, proxy)
        members.push({
          id,
          host: '127.0.0.1',
          port: proxy?.port ?? portOf(id),
          ...(id === witnessId && { witness: true }),
        })
      }
      group.#members.set(self, members)
    }
    await Promise.all(group.ids.map((id) => group.start(id)))
    return group
  }

  async start(id: string, overrides: Partial<LedgerOptions> = {}): Promise<Ledger> {
    const members = this.#members.get(id)
    assert(members !== undefined, 'a replica is started')
    const ledger = await openLedger({
      directory: join(this.#root, id),
      selfId: id,
      members,
      minimumFreeBytes: 1,
      // On a busy test machine threads are delayed. That must not cause elections.
      electionTimeoutMs: 1_500,
      ...this.#overrides,
      ...overrides,
    })
    const changed = (): void => {
      for (const look of this.#waiters) look()
    }
    ledger.subscribe({ onRole: changed, onCommit: changed })
    this.ledgers.set(id, ledger)
    changed()
    return ledger
  }

  async stop(id: string): Promise<void> {
    const ledger = this.of(id)
    this.ledgers.delete(id)
    await ledger.close()
  }

  of(id: string): Ledger {
    const ledger = this.ledgers.get(id)
    assert(ledger !== undefined, `${id} runs`)
    return ledger
  }

  /** Partitions `id` from the other replicas, or reconnects it. */
  isolate(id: string, cut = true): void {
    assert(this.#proxies.size > 0, 'the group was opened as cuttable')
    for (const [pair, proxy] of this.#proxies) {
      if (!pair.split(' ').includes(id)) continue
      if (cut) proxy.cut()
      else proxy.heal()
    }
  }

  /**
   * Resolves once `holds` returns true. It is called after every change of role or commit position,
   * and now and then for what else changes.
   */
  until(holds: () => boolean): Promise<void> {
    return new Promise((resolve) => {
      const look = (): void => {
        if (!holds()) return
        this.#waiters.delete(look)
        clearInterval(looks)
        resolve()
      }
      const looks = setInterval(look, LOOK_MS)
      this.#waiters.add(look)
      look()
    })
  }

  /**
   * The serving leader that all replicas in `ids` follow; by default all running replicas. All of
   * them are admitted voters, so any one may be lost from then on.
   */
  async leader(ids?: readonly string[]): Promise<Ledger> {
    let leader: Ledger | undefined
    await this.until(() => {
      // A replica may stop meanwhile.
      const views = (ids ?? [...this.ledgers.keys()]).map((id) => this.of(id).status())
      const { selfId } = views.find((view) => view.role === 'leader' && view.serving) ?? {}
      // A replica learns of the leader before it reports that it is missing the log.
      const agreed = views.every((view) => {
        return view.leaderId === selfId && view.committed.index >= 0 && !view.healing
      })
      leader = selfId !== undefined && agreed ? this.of(selfId) : undefined
      return leader !== undefined
    })
    assert(leader !== undefined, 'the wait ended with a leader')
    return leader
  }

  /** Flips one bit in a segment file of a replica. */
  flipBit(id: string, position: number): void {
    const { segmentBytes } = this.#overrides
    assert(segmentBytes !== undefined, 'the group was opened with a segment size')
    const base = position - (position % segmentBytes)
    const name = String(base).padStart(20, '0')
    const file = openSync(join(this.#root, id, `dledger-${id}`, 'data', name), 'r+')
    const byte = Buffer.alloc(1)
    readSync(file, byte, 0, 1, position - base)
    byte.writeUInt8(byte.readUInt8(0) ^ 4)
    writeSync(file, byte, 0, 1, position - base)
    closeSync(file)
  }

  statuses(): LedgerStatus[] {
    return [...this.ledgers.values()].map((ledger) => ledger.status())
  }

  async close(): Promise<void> {
    await Promise.all([...this.ledgers.keys()].map((id) => this.stop(id)))
    await Promise.all([...this.#proxies.values()].map((proxy) => proxy.close()))
    rmSync(this.#root, { recursive: true, force: true })
  }
}
