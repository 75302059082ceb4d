/** What somebody tries first, typed in a folder of an importer's machine. */
import assert from 'node:assert/strict'
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { eventually } from '../harness/eventually.ts'
import { freeBasePort, QUICK_START_OFFSETS } from '../support/ports.ts'
import type { EmptyProject } from './empty-project.ts'

export const COMMANDS = [
  'ringledger',
  'mqnamesrv',
  'mqbroker',
  'mqadmin',
  'mqshutdown',
  'ledger',
] as const

/**
 * Starts the brokers, sends a message, kills the leader of three, sends another, and reads both.
 * `commandLine` gives the words with which a command begins, for its name and first argument.
 * `tiered`: the topic also has a history, whose packs need a worker pool and WebAssembly.
 */
export async function useCluster(
  folder: EmptyProject,
  commandLine: (name: string, verb: string) => string[],
  { tiered = false, nodes = 3 } = {},
): Promise<void> {
  const run = async (name: string, verb: string, ...args: readonly string[]): Promise<string> => {
    const [program = '', ...before] = commandLine(name, verb)
    const { code, stdout, stderr } = await folder.type(program, [...before, verb, ...args])
    assert.equal(code, 0, `${name} ${verb} ${args.join(' ')}: ${stdout}${stderr}`)
    return stdout
  }
  const port = await freeBasePort(QUICK_START_OFFSETS)
  const cluster = ['--dir', join(folder.directory, 'cluster')]
  const topic = ['-n', `127.0.0.1:${port}`, '-t', 'TopicTest']
  try {
    await run(
      'ringledger',
      'start',
      '--nodes',
      String(nodes),
      '--base-port',
      String(port),
      ...cluster,
      ...(tiered ? ['--tiered'] : []),
    )
    // The shorter the period, the sooner a pack closes.
    const history = ['-c', 'RaftCluster', '-a', '+tiered.retention.time=1s']
    if (tiered) await run('mqadmin', 'updateTopic', ...topic, ...history)
    await run('mqadmin', 'sendMessage', ...topic, '-p', 'before')
    if (nodes > 1) await run('ringledger', 'kill', 'leader', ...cluster)
    await run('mqadmin', 'sendMessage', ...topic, '-p', 'after')
    assert.match(
      await run('mqadmin', 'consumeMessage', ...topic),
      /(before|after)\s[\s\S]*(before|after)\s/,
    )
    const bucket = join(folder.directory, 'cluster', 'bucket')
    const findPack = async () =>
      readdirSync(bucket, { recursive: true }).find((name) => name.endsWith('.pack'))
    if (tiered) await eventually(findPack, { what: 'a pack in the bucket' })
  } finally {
    await run('ringledger', 'clean', ...cluster)
  }
}
