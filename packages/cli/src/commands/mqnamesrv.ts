/** `mqnamesrv`: runs a name server until a signal stops it. */
import { dirname } from 'node:path'
import {
  LedgerError,
  logEvent,
  makeDirectory,
  makePrivate,
  makePrivateOnWindows,
  sinkOf,
} from '@ringledger/base'
import { loadNameServerConfig } from '@ringledger/config/name-server'
import { describeTls } from '@ringledger/config/tls'
import { runNameServer } from '@ringledger/name-server'
import { openLog, sayRelease } from '../log.ts'
import { announce, closeOnSignals, sayFailure } from './lifecycle.ts'
import { printEffective } from './print-effective.ts'
import { registerServer } from './process-records.ts'
import { readArguments, serverCommand } from './server-arguments.ts'

/** Resolves with the exit code, or with undefined while the server runs. */
export async function mqnamesrvMain(argv: readonly string[]): Promise<number | undefined> {
  const command = serverCommand(
    'mqnamesrv',
    'Run a RocketMQ name server: brokers register with it, and clients query it for routes.',
    'Settings: docs/reference/name-server-settings.md.\n' +
      'Logs go to stdout; RINGLEDGER_LOG=json selects JSON lines.',
  )
  try {
    const { configFile, settings, print } = readArguments(command, argv)
    const config = loadNameServerConfig(configFile, settings)
    if (print !== undefined) return printEffective(config.effective, config.warnings)
    registerServer()
    await start(config)
    return undefined
  } catch (error) {
    return sayFailure('mqnamesrv', error)
  }
}

async function start(config: ReturnType<typeof loadNameServerConfig>): Promise<void> {
  const log = await openLog()
  sayRelease(log)
  for (const line of config.warnings) logEvent(sinkOf(log), line, 'config.warning')
  makeConfigDirectory(dirname(config.options.kvConfigPath))
  makePrivate(config.options.kvConfigPath)
  const server = await runNameServer({ ...config.options, log })
  closeOnSignals(server, log)
  if (config.note !== undefined) log.info({}, config.note)
  if (config.options.tls !== undefined) log.info({}, describeTls(config.options.tls))
  announce('listening')
  announce('serving')
}

function makeConfigDirectory(path: string): void {
  try {
    makePrivateOnWindows(path)
    makeDirectory(path)
  } catch (error) {
    throw new LedgerError('BAD_CONFIG', `cannot create ${path} (kvConfigPath): ${error}`)
  }
}
