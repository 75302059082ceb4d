/**
 * `ringledger dev`: runs a broker for development and tests until it is stopped. Invariants: stdout
 * has nothing but the addresses; temporary data is deleted at every exit that the process can see.
 */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import {
  allowRelease,
  keepMemorySmall,
  LedgerError,
  makeDirectory,
  makePrivateOnWindows,
  releaseText,
  steadyHeapGrowth,
} from '@ringledger/base'
import { AdminError } from '@ringledger/mqadmin'
import { sayFailure } from '../commands/lifecycle.ts'
import { type Logger, openLog, STDERR } from '../log.ts'
import type { BrokerAddresses } from './index.ts'
import { type DevOptions, devCommand, readDevOptions } from './options.ts'
import { DevServers } from './servers.ts'

const NAME = 'ringledger dev'
const STOP_LIMIT_MS = 15_000

/** `argv` starts with `dev`. */
export async function devMain(argv: readonly string[]): Promise<never> {
  try {
    await run(readDevOptions(devCommand(), argv.slice(1)))
    return process.exit(0)
  } catch (error) {
    const known = error instanceof AdminError ? new LedgerError('BAD_CONFIG', error.message) : error
    return process.exit(sayFailure(NAME, known))
  }
}

async function run(options: DevOptions): Promise<void> {
  const stopped = whenStopped(options)
  const directory = dataDirectory(options.dir)
  keepMemorySmall()
  const servers = new DevServers(options, directory, await logFor(options))
  try {
    const addresses = await Promise.race([servers.start(), servers.whenFailed])
    const text = options.json
      ? JSON.stringify({ ...addresses, directory })
      : summary(addresses, options.dir === undefined ? `${directory} (deleted on exit)` : directory)
    process.stdout.write(`${text}\n`)
    allowRelease()
    steadyHeapGrowth()
    await Promise.race([stopped, servers.whenFailed])
  } finally {
    await servers.close()
  }
}

/** A second signal forces nothing, because one Ctrl-C arrives from each wrapper, such as npx. */
async function whenStopped({ stopOnEof }: DevOptions): Promise<void> {
  await new Promise((stop) => {
    for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, stop)
    if (stopOnEof) process.stdin.on('end', stop).on('error', stop).resume()
  })
  const late = new LedgerError('TIMEOUT', `shutdown timed out after ${STOP_LIMIT_MS / 1000} s`)
  setTimeout(() => process.exit(sayFailure(NAME, late)), STOP_LIMIT_MS)
}

/** @throws LedgerError BAD_CONFIG */
function dataDirectory(given: string | undefined): string {
  try {
    if (given !== undefined) {
      makePrivateOnWindows(given)
      makeDirectory(given)
      return resolve(given)
    }
    const directory = mkdtempSync(join(tmpdir(), 'ringledger-dev-'))
    process.on('exit', () => rmSync(directory, { recursive: true, force: true, maxRetries: 5 }))
    return directory
  } catch (error) {
    const text = `cannot create the data directory (--dir): ${(error as Error).message}`
    throw new LedgerError('BAD_CONFIG', text, { cause: error })
  }
}

async function logFor({ settings }: DevOptions): Promise<Logger> {
  const log = await openLog(STDERR)
  // The lines of a start do not depend on `logLevel`.
  if (settings.logLevel === undefined) log.info = () => {}
  return log
}

function summary(addresses: BrokerAddresses, data: string): string {
  const { nameServer, endpoint, consoleUrl, controlUrl, sqsEndpoint } = addresses
  return [
    `RingLedger ${releaseText()} is ready, with one replica. Ctrl-C stops it.`,
    `  name server    ${nameServer}`,
    `  gRPC endpoint  ${endpoint}`,
    ...(sqsEndpoint === undefined ? [] : [`  SQS endpoint   ${sqsEndpoint}`]),
    `  console        ${consoleUrl}`,
    `  test control   ${controlUrl}`,
    `  data           ${data}`,
  ].join('\n')
}
