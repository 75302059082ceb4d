/** `ledger append`: appends texts, a file, or the lines of a file or of standard input. */
import { readFileSync } from 'node:fs'
import { LedgerError } from '@ringledger/base'
import type { Command } from 'commander'
import type { LedgerClient } from '../client/ledger-client.ts'
import {
  type AddCommand,
  type ClientOptions,
  type CommandIo,
  count,
  sayFailure,
  withClient,
  withClientOptions,
} from './command.ts'
import { linesOf } from './lines.ts'

interface Options extends ClientOptions {
  readonly data?: string
  readonly count: number
  readonly file?: string
  readonly lines?: boolean
  readonly batch: number
  readonly retryUnsure?: boolean
}

/** More than a frame can carry. */
const MAX_INPUT_BYTES: number = 16 * 1024 * 1024

const EXAMPLES = `
Without a text, standard input is one entry, or with --lines every line of it.

Examples:
  ledger append "hello"
  ledger append -g g1 -p "n0-host1:20911;n1-host2:20911;n2-host3:20911" one two three
  ledger append --file picture.png
  tail -F app.log | ledger append --lines --batch 100

The command prints the index, term and position of each batch's last entry. A write is retried only
if it cannot be in the log. If its outcome is unknown, the exit status is 2: check with ledger tail
before you repeat the write.`

export const addAppend: AddCommand = (program, io, ended) => {
  withClientOptions(program.command('append'))
    .description('Append entries. Each is committed on a majority before it is acknowledged.')
    .argument('[texts...]', 'one entry each')
    .option('-d, --data <text>', "one more entry (DLedger's option)")
    .option('-c, --count <n>', 'append the texts this many times', count(1), 1)
    .option('-f, --file <path>', 'the whole file is one entry')
    .option('--lines', 'every line of --file or of standard input is one entry')
    .option(
      '--batch <n>',
      'append this many entries at a time, as one contiguous batch',
      count(1),
      1,
    )
    .option(
      '--retry-unsure',
      'also retry writes whose outcome is unknown: entries may be duplicated',
    )
    .addHelpText('after', EXAMPLES)
    .action(async (texts: string[], options: Options, command: Command) => {
      try {
        const bodies = entriesFrom(texts, options, io)
        await withClient(options, (client) => appendAll(client, bodies, options, io))
      } catch (error) {
        if (error instanceof UsageProblem) command.error(`error: ${error.message}`)
        ended(sayFailure(error, io.stderr, options.json === true))
      }
    })
}

class UsageProblem extends Error {}

function entriesFrom(texts: string[], options: Options, io: CommandIo): AsyncIterable<Buffer> {
  const { data, file, lines } = options
  const all = data === undefined ? texts : [...texts, data]
  if (all.length > 0) {
    if (file !== undefined || lines === true) {
      throw new UsageProblem('texts cannot be combined with --file or --lines')
    }
    return repeated(all, options.count)
  }
  if (options.count > 1) throw new UsageProblem('--count needs a text')
  if (lines === true) return linesOf(file === undefined ? io.stdin : [readFile(file)])
  return whole(file, io)
}

async function* repeated(texts: readonly string[], times: number): AsyncIterable<Buffer> {
  for (let time = 0; time < times; time++) {
    for (const text of texts) yield Buffer.from(text)
  }
}

async function* whole(file: string | undefined, io: CommandIo): AsyncIterable<Buffer> {
  if (file !== undefined) {
    yield readFile(file)
    return
  }
  const chunks: Uint8Array[] = []
  let sizeBytes = 0
  for await (const chunk of io.stdin) {
    chunks.push(chunk)
    sizeBytes += chunk.length
    if (sizeBytes <= MAX_INPUT_BYTES) continue
    const why = `standard input is longer than ${MAX_INPUT_BYTES} bytes, too long for an entry`
    throw new LedgerError('TOO_LARGE', `${why}; use --lines to make each line an entry`)
  }
  yield Buffer.concat(chunks)
}

function readFile(path: string): Buffer {
  try {
    return readFileSync(path)
  } catch (error) {
    const { message } = error as Error
    throw new LedgerError('BAD_REQUEST', `cannot read --file ${path}: ${message}`, { cause: error })
  }
}

async function appendAll(
  client: LedgerClient,
  bodies: AsyncIterable<Buffer>,
  options: Options,
  io: CommandIo,
): Promise<void> {
  let done = 0
  let batch: Buffer[] = []
  const send = async (): Promise<void> => {
    if (batch.length === 0) return
    try {
      const appended = await client.append(batch, { retryUnsure: options.retryUnsure === true })
      done += batch.length
      report({ ...appended, count: batch.length }, options, io)
    } catch (error) {
      if (done > 0) io.stderr.write(`ledger: ${done} entries were appended before this error:\n`)
      throw error
    }
    batch = []
  }
  for await (const body of bodies) {
    if (io.signal.aborted) break
    batch.push(body)
    if (batch.length >= options.batch) await send()
  }
  await send()
}

function report(
  appended: { index: number; term: number; position: number; count: number },
  options: Options,
  io: CommandIo,
): void {
  const { index, term, position, count: entries } = appended
  if (options.json === true) {
    io.stdout.write(`${JSON.stringify({ index, term, position, entries })}\n`)
    return
  }
  const which = entries === 1 ? `index ${index}` : `indexes ${index - entries + 1} to ${index}`
  io.stdout.write(`${which}  term ${term}  position ${position}\n`)
}
