/**
 * The first start of a replica, before it joins the broker group. The replicas compare their copies
 * of the old commit log over the peer port. This replica then starts, fetches the rest of its copy,
 * or exits with an error. Invariant: until then it responds to neither votes nor appends, so that
 * no majority depends on its copy.
 */

import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { LedgerError, logEvent } from '@ringledger/base'
import type { ForeignMessage } from '@ringledger/engine/internal'
import { entryCapacityOf } from '@ringledger/engine/log-memory'
import { PeerHub, type PeerMessage } from '@ringledger/network'
import type { TableTexts } from '@ringledger/plain-log'
import {
  readTableTexts,
  saveFromPeers,
  TAKEN_OVER_FILE,
  writeTableText,
} from '@ringledger/plain-log'
import { recordsOf } from '@ringledger/store/state'
import type { MigrationBroker, MigrationSettings } from '../settings.ts'
import { completeCopy, removeIncoming } from './completion.ts'
import { type CopyState, LegacyLogCopy, parseCopyState, parseTables } from './copy.ts'
import { CopyRequestKind } from './copy-messages.ts'
import { decideLegacyLog, type LegacyLogDecision } from './decide.ts'
import { describeDifference } from './difference.ts'
import { LegacyLogExchange } from './exchange.ts'

const LAST_RESPONSES_MS = 3_000
const LOG_WAIT_AFTER_MS = 2_000
/** An error message names the message that differs if the other copy can be read in this time. */
const DIFFERENCE_LIMIT_MS = 60_000

interface PeerState {
  readonly state: CopyState
  /** The offsets at which digests were requested. */
  readonly ends: ReadonlySet<number>
}

export class LegacyLogAgreement {
  readonly #settings: MigrationSettings
  readonly #broker: MigrationBroker
  readonly #copy: LegacyLogCopy
  readonly #exchange: LegacyLogExchange
  readonly #hub: PeerHub
  readonly #otherCopies = new Map<string, CopyState>()
  readonly #tables = new Map<string, TableTexts>()
  /** The replicas whose reports this replica waits for. */
  readonly #others: readonly string[]
  #ownEnds: readonly number[] = []
  #onChange: () => void = () => {}
  #loggedWait = ''

  constructor(settings: MigrationSettings, broker: MigrationBroker) {
    this.#settings = settings
    this.#broker = broker
    const { selfId, members } = settings.ledger
    this.#others = members
      .filter(({ witness }) => !witness)
      .map(({ id }) => id)
      .filter((id) => id !== selfId && !settings.withoutIds.includes(id))
    this.#copy = new LegacyLogCopy(settings.paths, (done, total) => {
      broker.work.progress('scanning the old commit log', done, total)
    })
    this.#hub = this.#makeHub()
    this.#exchange = new LegacyLogExchange(selfId, this.#copy, (to, message, pieces) =>
      this.#hub.send(to, message, pieces),
    )
  }

  /**
   * Returns when this node may start. @throws LedgerError BAD_CONFIG when this copy cannot join,
   * PORT_BUSY, DISK_FULL, DISK_FAILED
   */
  async run(): Promise<void> {
    await this.#copy.state([])
    await this.#hub.listen()
    try {
      while (!(await this.#step()));
      await this.#finishResponses()
    } finally {
      await this.#hub.close()
    }
  }

  /**
   * A peer that misses a response can only ask again once this replica's threads have started.
   * Nothing waits for the peer itself, so a stalled one cannot delay this start.
   */
  async #finishResponses(): Promise<void> {
    await this.#exchange.whenResponded()
    const { turn } = this.#hub
    turn.schedule()
    await new Promise<void>((resolve) => turn.afterNext(resolve))
  }

  /** True when this node may start. */
  async #step(): Promise<boolean> {
    const changed = new Promise<void>((resolve) => {
      this.#onChange = resolve
    })
    const { selfId } = this.#settings.ledger
    const own = await this.#copy.state(this.#ownEnds)
    const copies = new Map(this.#otherCopies).set(selfId, own)
    const missing = this.#others.filter((id) => !this.#otherCopies.has(id))
    const decision = decideLegacyLog(selfId, copies, missing)
    switch (decision.kind) {
      case 'start':
        removeIncoming(this.#settings.paths.commitLog)
        this.#recordSharedTables(own)
        return true
      case 'complete':
        await this.#complete(own, decision)
        return false
      case 'refuse':
        throw await this.#rejection(own, decision)
      case 'wait':
        await this.#wait(changed, decision.for)
        return false
    }
  }

  /** Incoming Raft messages are dropped: this replica does not participate yet. */
  #makeHub(): PeerHub {
    const { ledger } = this.#settings
    const { selfId, members, joins, bindAddress, tls, group, segmentBytes, maxEntryBytes } = ledger
    const port = members.find(({ id }) => id === selfId)?.port ?? 0
    return new PeerHub<PeerMessage>(
      {
        selfId,
        group,
        segmentBytes,
        maxEntryBytes,
        entryCapacityBytes: entryCapacityOf(ledger),
        host: bindAddress,
        port,
        peers: members,
        joins: joins === true,
        program: 'broker',
        tls,
        secrets: ledger.secrets,
        log: (level, line, event) => {
          if (level !== 'info') this.#broker.log(level, line, event)
        },
      },
      {
        onMessage: (from, message, payload, start, end) =>
          this.#exchange.onMessage(from, message as ForeignMessage, payload, start, end),
        onConnected: (id) => void this.#queryPeer(id),
        onDisconnected: (id) => this.#exchange.onDisconnected(id),
      },
    )
  }

  /**
   * Sends both requests at once, so that they reach the peer before this replica's report, after
   * which the peer may close its port. If the connection is lost before the responses, the requests
   * are retried after reconnecting.
   */
  async #queryPeer(id: string): Promise<void> {
    if (this.#settings.ledger.members.some((one) => one.id === id && one.witness)) return
    try {
      const [tables, state] = await Promise.all([
        this.#exchange.ask(id, CopyRequestKind.TABLES),
        this.#askState(id),
      ])
      this.#tables.set(id, parseTables(tables, id))
      await this.#recordState(id, state)
    } catch (error) {
      const { message, code } = error as LedgerError
      if (code !== 'CLOSED')
        logEvent(
          this.#broker.log,
          `comparing the old commit log of ${id} failed: ${message}`,
          'migration.peer_failed',
          { peer: id },
        )
    }
  }

  /** Requests digests at the end offsets of all known copies, so that any two can be compared. */
  async #askState(id: string): Promise<PeerState> {
    const own = await this.#copy.state([])
    const ends = new Set([own.report.endOffset, ...this.#ownEnds])
    const bytes = await this.#exchange.ask(id, CopyRequestKind.STATE, { digestAt: [...ends] })
    return { state: parseCopyState(bytes, id), ends }
  }

  async #recordState(id: string, { state, ends }: PeerState): Promise<void> {
    this.#otherCopies.set(id, state)
    const end = state.report.endOffset
    if (!ends.has(end)) {
      this.#ownEnds = [...this.#ownEnds, end]
      const earlier = [...this.#otherCopies.keys()].filter((other) => other !== id)
      await Promise.all(
        earlier.map(async (other) => this.#recordState(other, await this.#askState(other))),
      )
    }
    this.#onChange()
  }

  async #complete(
    own: CopyState,
    { reference, sources }: Extract<LegacyLogDecision, { kind: 'complete' }>,
  ): Promise<void> {
    const from = `from ${sources.join(' or ')}`
    this.#broker.log(
      'info',
      `the old commit log ends at ${own.report.endOffset} on this replica and at ${reference.report.endOffset} in the broker group: fetching the rest ${from}`,
    )
    await completeCopy({
      directories: this.#settings.paths.commitLog,
      reference,
      own: own.report,
      read: (position, sizeBytes) => this.#read(sources, position, sizeBytes),
      onProgress: (done, total) =>
        this.#broker.work.progress(`fetching the old commit log ${from}`, done, total),
      log: (level, line, event) => this.#broker.log(level, line, event),
    })
    this.#copy.forget()
    this.#broker.log('info', `the old commit log is complete up to ${reference.report.endOffset}`)
  }

  /** Reads from the first source that responds; waits while none is connected. */
  async #read(sources: readonly string[], position: number, sizeBytes: number): Promise<Buffer> {
    for (;;) {
      const changed = new Promise<void>((resolve) => {
        this.#onChange = resolve
      })
      for (const source of sources) {
        if (!this.#hub.isConnected(source)) continue
        try {
          return await this.#readFrom(source, position, sizeBytes)
        } catch (error) {
          logEvent(
            this.#broker.log,
            `reading the old commit log from ${source} failed: ${(error as Error).message}`,
            'migration.peer_failed',
            { peer: source, position },
          )
        }
      }
      await changed
    }
  }

  async #readFrom(source: string, position: number, sizeBytes: number): Promise<Buffer> {
    const bytes = await this.#exchange.ask(source, CopyRequestKind.READ, { position, sizeBytes })
    if (bytes.length === sizeBytes) return bytes
    throw new LedgerError('BAD_REQUEST', `${source} returned ${bytes.length} of ${sizeBytes} bytes`)
  }

  async #rejection(
    own: CopyState,
    { than, verdict }: Extract<LegacyLogDecision, { kind: 'refuse' }>,
  ): Promise<LedgerError> {
    const what = await describeDifference({
      directories: this.#settings.paths.commitLog,
      own,
      other: this.#otherCopies.get(than) ?? own,
      than,
      verdict,
      read: (position, sizeBytes) => this.#read([than], position, sizeBytes),
      limitMs: DIFFERENCE_LIMIT_MS,
    })
    // The other replicas still need this copy's report before the process exits.
    await new Promise((resolve) => setTimeout(resolve, LAST_RESPONSES_MS))
    return new LedgerError(
      'BAD_CONFIG',
      `this copy of the old commit log cannot join its broker group: ${what}. Nothing was changed; ` +
        'compare the copies with "mqadmin upgrade compare", and start this replica with a matching ' +
        'copy or with none',
    )
  }

  /**
   * Records the metadata tables that the broker group migrates along with its messages. Must be
   * called before this replica votes; later calls have no effect.
   */
  recordTables(others: readonly TableTexts[]): void {
    const { root } = this.#settings.paths
    const path = join(root, 'config', TAKEN_OVER_FILE)
    if (existsSync(path)) return
    saveFromPeers(root, others)
    const known = others.map((tables) => tables[TAKEN_OVER_FILE]).find((text) => text !== undefined)
    writeTableText(path, known ?? JSON.stringify(recordsOf([readTableTexts(root), ...others])))
  }

  /** A broker group that started without this file already has its tables in the log. */
  #recordSharedTables(own: CopyState): void {
    const isFormed = [...this.#otherCopies.values()].some(({ formed }) => formed)
    const others = [...this.#tables.values()]
    const isKnown = others.some((tables) => tables[TAKEN_OVER_FILE] !== undefined)
    if (isKnown || (!isFormed && own.report.messages > 0)) this.recordTables(others)
  }

  /** Replicas that start together connect immediately, so only a longer wait is logged. */
  async #wait(changed: Promise<void>, ids: readonly string[]): Promise<void> {
    this.#broker.work.at(`waiting for ${ids.join(', ')} to compare old commit logs`)
    this.#broker.waitsFor(ids)
    const timer = setTimeout(() => this.#logWait(ids), LOG_WAIT_AFTER_MS)
    await changed
    clearTimeout(timer)
  }

  #logWait(ids: readonly string[]): void {
    const missing = ids.join(', ')
    if (missing === this.#loggedWait) return
    this.#loggedWait = missing
    this.#broker.log(
      'info',
      `first start of this replica: waiting for ${missing} to compare old commit logs ` +
        `(oldCommitLogWithout=${ids.join(';')} starts without them)`,
    )
  }
}
