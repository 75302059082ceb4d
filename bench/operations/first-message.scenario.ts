/** Starts `ringledger dev` and the quick start in turns, and sends one message to each. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { programPath } from '../../test/harness/programs.ts'
import { peakResidentBytes } from '../../test/load/process-memory.ts'
import { firstSend } from '../../test/pack/first-send.ts'
import { freeBasePort, QUICK_START_OFFSETS } from '../../test/support/ports.ts'
import { runCommand } from '../../test/support/run-command.ts'
import { medians } from '../suite/median.ts'
import type { MetricsSnapshot, Scenario } from '../suite/scenario.ts'

const TOPIC = 'TopicTest'

async function measureDev(command: string): Promise<MetricsSnapshot> {
  const startMs = performance.now()
  const args = [command, 'dev', '--port=0', '--json', '--stop-on-eof', `--topic=${TOPIC}`]
  const child = spawn(process.execPath, args, { stdio: ['pipe', 'pipe', 'inherit'] })
  const exited = once(child, 'close')
  try {
    for await (const line of createInterface({ input: child.stdout })) {
      await firstSend(JSON.parse(line).nameServer, TOPIC)
      return { devMs: performance.now() - startMs, devPeakBytes: peakResidentBytes(child.pid!) }
    }
    throw new Error('ringledger dev did not start')
  } finally {
    child.stdin.end()
    await exited
  }
}

async function measureQuickStart(command: string): Promise<MetricsSnapshot> {
  const directory = mkdtempSync(join(tmpdir(), 'ringledger-first-'))
  const port = await freeBasePort(QUICK_START_OFFSETS)
  const run = (...words: string[]) =>
    runCommand(process.execPath, [command, ...words, '--dir', join(directory, 'cluster')])
  const startMs = performance.now()
  try {
    const { code, stderr } = await run('start', '--base-port', String(port))
    if (code !== 0) throw new Error(stderr)
    await firstSend(`127.0.0.1:${port}`, TOPIC)
    return { quickStartMs: performance.now() - startMs }
  } finally {
    await run('clean')
    rmSync(directory, { recursive: true, force: true })
  }
}

export const scenario: Scenario = {
  title: 'time to the first acknowledged message, for ringledger dev and for the quick start',
  plots: [],
  parameters: { command: '' },
  run: async (context) => {
    const command = context.parameters.command || programPath('quick-start')
    const rounds: MetricsSnapshot[] = []
    for (let round = 0; round < context.rounds; round++) {
      rounds.push({ ...(await measureDev(command)), ...(await measureQuickStart(command)) })
    }
    const figures = medians(rounds)
    context.point({ group: 'first message', at: 1, label: 'median', figures })
    context.ratio('speed of dev against the quick start', figures.quickStartMs! / figures.devMs!)
  },
}
