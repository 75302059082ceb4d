/** The key-value store of the examples, against appends of the same commands that nobody reads. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { openStore, type Put, type Store } from '../../examples/key-value-store.ts'
import { appendLoad, localMembers, openGroup } from '../load/append-load.ts'
import { type Context, numberParameter, type Scenario } from '../suite/scenario.ts'
import { comparePairs } from './pairs.ts'

const KEYS = 10_000

export const scenario: Scenario = {
  title: 'openStateMachine: puts into a key-value store, and plain appends (closed loop)',
  plots: [],
  parameters: { body: '100', replicas: '3', window: '256' },
  run: async (context) => {
    const directory = mkdtempSync(join(tmpdir(), 'ringledger-bench-'))
    process.once('exit', () => rmSync(directory, { recursive: true, force: true }))
    const replicas = numberParameter(context, 'replicas')
    const plain = await openGroup(join(directory, 'plain'), replicas, 'sync')
    const members = await localMembers(replicas)
    const stores = await Promise.all(
      members.map(({ id }) => openStore({ directory, selfId: id, members })),
    )
    await Promise.all(stores.map((store) => store.get('')))
    const leader = stores.find(({ ledger }) => ledger.status().role === 'leader') as Store
    const append = (put: Put) => plain.leader.append(Buffer.from(JSON.stringify(put)))
    await comparePairs(context, {
      appends: (pair) => measure('appends', pair, append, context),
      puts: (pair) => measure('puts', pair, (put) => leader.propose(put), context),
    })
    await Promise.all([plain, ...stores].map((one) => one.close()))
  },
}

async function measure(
  group: string,
  pair: number,
  write: (put: Put) => Promise<unknown>,
  context: Context,
): Promise<number> {
  let count = 0
  const { appendedPerSecond, processorPerAppendUs } = await appendLoad(
    { append: (value: string) => write({ key: `key-${count++ % KEYS}`, value }) },
    'x'.repeat(numberParameter(context, 'body')),
    numberParameter(context, 'window'),
    context.seconds,
  )
  const figures = { appendedPerSecond, processorPerAppendUs }
  if (pair > 0) context.point({ group, at: pair, label: `${pair}`, figures })
  return appendedPerSecond
}
