/** The key-value store of the examples, against appends of the same commands that nobody reads. */
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type LedgerOptions, type LedgerStatus, openLedger } from '@ringledger/engine'
import { openStore, type Put } from '../../../examples/key-value-store.ts'
import { eventually } from '../../../test/harness/eventually.ts'
import { freePorts } from '../../../test/support/ports.ts'
import { type Context, numberParameter, type Scenario } from '../scenario.ts'
import { comparePairs } from './pairs.ts'

const FOLLOWER = new URL('../../load/store-follower.ts', import.meta.url)
const KEYS = 10_000

export const scenario: Scenario = {
  title: 'openStateMachine: puts into a key-value store, and plain appends (closed loop)',
  plots: [],
  parameters: { body: '100', replicas: '3', window: '256' },
  run: async (context) => {
    const directory = mkdtempSync(join(tmpdir(), 'ringledger-bench-'))
    process.once('exit', () => rmSync(directory, { recursive: true, force: true }))
    const replicas = numberParameter(context, 'replicas')
    const all = (await freePorts(2 * replicas)).map((port, at) => ({
      id: `n${at}`,
      host: '127.0.0.1',
      port,
    }))
    const optionsOf = (group: number, at: number): LedgerOptions => {
      const members = all.slice(group * replicas, (group + 1) * replicas)
      const idAt = (number: number): string => members[number]?.id ?? ''
      return {
        directory,
        members,
        selfId: idAt(at),
        preferredLeaderId: idAt(0),
        electionTimeoutMs: 2_000,
      }
    }
    const followers = Array.from({ length: replicas - 1 }, (_, at) =>
      fork(
        FOLLOWER,
        [0, 1].map((group) => JSON.stringify(optionsOf(group, at + 1))),
      ),
    )
    const plain = await openLedger(optionsOf(0, 0))
    const store = await openStore(optionsOf(1, 0))
    const isReady = ({ serving, peers }: LedgerStatus): boolean =>
      serving && peers.every(({ matchIndex }) => matchIndex >= 0)
    await eventually(
      async () => [plain.status(), store.ledger.status()].every(isReady) || undefined,
      { what: 'both leaders' },
    )
    const append = (put: Put) => plain.append(Buffer.from(JSON.stringify(put)))
    await comparePairs(context, {
      appends: (pair) => measure('appends', pair, append, context),
      puts: (pair) => measure('puts', pair, (put) => store.propose(put), context),
    })
    await Promise.all([plain.close(), store.close()])
    await Promise.all(followers.map((one) => one.kill() && once(one, 'exit')))
  },
}

async function measure(
  group: string,
  pair: number,
  write: (put: Put) => Promise<unknown>,
  context: Context,
): Promise<number> {
  const value = 'x'.repeat(numberParameter(context, 'body'))
  const startedMs = performance.now()
  const endMs = startedMs + 1000 * context.seconds
  let count = 0
  const lane = async (): Promise<void> => {
    while (performance.now() < endMs) await write({ key: `key-${count++ % KEYS}`, value })
  }
  await Promise.all(Array.from({ length: numberParameter(context, 'window') }, lane))
  const acknowledgedPerSecond = (1000 * count) / (performance.now() - startedMs)
  if (pair > 0)
    context.point({ group, at: pair, label: `${pair}`, figures: { acknowledgedPerSecond } })
  return acknowledgedPerSecond
}
