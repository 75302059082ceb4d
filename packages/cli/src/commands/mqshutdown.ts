/** `mqshutdown broker` and `mqshutdown namesrv`: stop the servers on this host with SIGTERM. */
import { setTimeout as wait } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { LedgerError, releaseText, shellWord } from '@ringledger/base'
import { Command } from 'commander'
import { processStart } from '../quick-start/processes.ts'
import { sayFailure } from './lifecycle.ts'
import { signalServer } from './process-records.ts'
import { configsOf, machineProcesses, resolveCommand, serversIn } from './server-processes.ts'

const PROGRAMS: ReadonlyMap<string, string> = new Map([
  ['broker', 'mqbroker'],
  ['namesrv', 'mqnamesrv'],
])
/** Longer than a server takes to close. */
const END_LIMIT_MS = 20_000
const LOOK_MS = 50

export async function mqshutdownMain(argv: readonly string[]): Promise<number> {
  const command = new Command('mqshutdown')
    .version(releaseText())
    .description('Stop the brokers or name servers of this installation on this host.')
    .argument('<server>', 'broker or namesrv')
    .option('-c, --configFile <file>', 'only the one that was started with this file')
  command.parse([...argv], { from: 'user' })
  const [server = ''] = command.args
  const { configFile } = command.opts<{ configFile?: string }>()
  try {
    return await shutDown(server, configFile)
  } catch (error) {
    return sayFailure('mqshutdown', error)
  }
}

async function shutDown(server: string, configFile: string | undefined): Promise<number> {
  const program = PROGRAMS.get(server)
  if (program === undefined) {
    throw new LedgerError('BAD_REQUEST', `unknown server "${server}": specify broker or namesrv`)
  }
  const bin = fileURLToPath(new URL(`../../bin/${program}.mjs`, import.meta.url))
  const command = fileURLToPath(new URL(`../../../../bin/js/${program}.mjs`, import.meta.url))
  const all = machineProcesses().map((one) => resolveCommand(one, command, bin))
  const found = serversIn(all, bin, configFile)
  if (found.length === 0) {
    process.stdout.write(`no ${program} is running\n`)
    return 1
  }
  const shared = found.find((server) => configsOf(server, bin).length > 1)
  if (configFile !== undefined && shared !== undefined) {
    const message =
      `${program} ${shared.pid} also runs other broker groups: stop this one with mqadmin ` +
      `removeBroker, or all with mqshutdown ${shellWord(server)}`
    throw new LedgerError('BAD_REQUEST', message)
  }
  const ends = await Promise.all(found.map(({ pid }) => end(pid, program)))
  return ends.every(Boolean) ? 0 : 1
}

async function end(pid: number, program: string): Promise<boolean> {
  const started = processStart(pid)
  try {
    signalServer(pid, 'SIGTERM')
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException
    if (code === 'ESRCH') return true
    const reason = code === 'EPERM' ? 'it belongs to another user' : code
    process.stderr.write(`cannot stop ${program} ${pid}: ${reason}\n`)
    return false
  }
  process.stdout.write(`${program} ${pid} is stopping\n`)
  // It is no child of this process, so the system reports no event.
  const endMs = performance.now() + END_LIMIT_MS
  while (started !== undefined && processStart(pid) === started) {
    if (performance.now() >= endMs) {
      process.stderr.write(`${program} ${pid} is still running after ${END_LIMIT_MS / 1_000} s\n`)
      return false
    }
    await wait(LOOK_MS)
  }
  process.stdout.write(`${program} ${pid} has stopped\n`)
  return true
}
