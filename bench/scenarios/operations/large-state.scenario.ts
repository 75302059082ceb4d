/** What a new replica and a snapshot of a large state cost the writes and the memory of a service. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { residentBytes } from '../../../test/load/process-memory.ts'
import { freePorts } from '../../../test/support/ports.ts'
import { ReplicaProcess } from '../../load/replica-process.ts'
import { type Context, numberParameter, type Scenario } from '../scenario.ts'

const PROGRAM = join(import.meta.dirname, '../../load/sqlite-replica.ts')
const QUICK_BYTES = 20e6
const SAMPLE_MS = 20
const MAX_GAP_MS = 1_000
const MAX_EXTRA_BYTES = 300e6

export const scenario: Scenario = {
  title: 'openStateMachine with a large SQLite state: two new replicas, and a snapshot',
  plots: [],
  parameters: { megabytes: '2000' },
  run: async (context) => {
    const directory = mkdtempSync(join(tmpdir(), 'ringledger-bench-'))
    process.once('exit', () => rmSync(directory, { recursive: true, force: true }))
    const members = (await freePorts(3)).map((port, at) => ({
      id: `n${at}`,
      host: '127.0.0.1',
      port,
    }))
    const replicas = members.map((member, at) => {
      const options = { directory, selfId: member.id, members: [member], joins: at > 0 }
      const program = [process.execPath, PROGRAM, JSON.stringify(options)]
      return new ReplicaProcess(program, join(directory, `${member.id}.log`))
    })
    try {
      await Promise.all(replicas.map(({ ready }) => ready))
      context.show('filling the database')
      const fillBytes = context.quick ? QUICK_BYTES : 1e6 * numberParameter(context, 'megabytes')
      await replicas[0]?.request({ fillBytes })
      const steps = {
        'second replica': { add: members[1] },
        'third replica': { add: members[2] },
        snapshot: {},
      }
      for (const [at, [label, request]] of Object.entries(steps).entries()) {
        await measure(replicas, { at, label, request }, context)
      }
    } finally {
      await Promise.all(replicas.map((one) => one.stop()))
    }
  },
}

/** `extraBytes` is the largest growth of any replica's resident memory. */
async function measure(
  replicas: ReplicaProcess[],
  { at, label, request }: { at: number; label: string; request: object },
  context: Context,
): Promise<void> {
  context.show(label)
  const before = replicas.map(({ pid }) => residentBytes(pid))
  let extraBytes = 0
  const timer = setInterval(() => {
    const grown = replicas.map(({ pid }, number) => residentBytes(pid) - (before[number] ?? 0))
    extraBytes = Math.max(extraBytes, ...grown)
  }, SAMPLE_MS)
  const response = (replicas[0] as ReplicaProcess).request(request)
  const result = await response.finally(() => clearInterval(timer))
  const { durationMs = 0, longestGapMs = 0, sizeBytes = Number.NaN } = result
  const figures = { durationMs, longestGapMs, extraBytes, sizeBytes }
  context.point({ group: 'SQLite', at, label, figures })
  if (context.quick) return
  context.missed([
    ...(longestGapMs < MAX_GAP_MS ? [] : [`${label}: writes paused for ${longestGapMs} ms`]),
    ...(extraBytes < MAX_EXTRA_BYTES ? [] : [`${label}: ${extraBytes} bytes of extra memory`]),
  ])
}
