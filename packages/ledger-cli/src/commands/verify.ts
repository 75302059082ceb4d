/** `ledger verify`: checks every byte of a stopped store. */
import { columns, formatTable, pushAll } from '@ringledger/base'
import { findStore, lockStore } from '../store/store-directory.ts'
import { verifyInParallel } from '../store/verify-parallel.ts'
import type { StoreReport } from '../store/verify-store.ts'
import { type AddCommand, type CommandIo, count, ExitCode, sayFailure } from './command.ts'
import { PercentLine } from './progress.ts'

interface Options {
  readonly dataDir?: string
  readonly jobs?: number
  readonly json?: boolean
  readonly quiet?: boolean
}

const EXAMPLES = `
Examples:
  ledger verify ./n0
  ledger verify /var/lib/ledger/dledger-n0 --json

The replica must be stopped. The command checks each entry's position, checksum and chained
checksum, then the index, term and vote, and the recovery checkpoint. The exit status is 0 when all
is intact and 3 when something is corrupt. A torn write after the last acknowledged entry is not
corruption. A running replica repairs corrupt entries from the others. If it cannot start, move its
directory away and start it with an empty one.`

export const addVerify: AddCommand = (program, io, ended) => {
  program
    .command('verify')
    .description('Verify every checksum of a stopped store, and list any corruption.')
    .argument('<dir>', "the store directory, or the replica's directory in it (dledger-n0)")
    .option('--data-dir <path>', 'where the data files are, if not in data/')
    .option('--jobs <n>', 'threads that verify segments (default: up to 4)', count(1))
    .option('--json', 'print one JSON document')
    .option('-q, --quiet', 'do not show progress')
    .addHelpText('after', EXAMPLES)
    .action(async (directory: string, options: Options) => {
      try {
        const store = findStore(directory, options.dataDir)
        const progress = new PercentLine(io, options.quiet !== true)
        const { refresh, release } = lockStore(store)
        const report = await verifyInParallel(store, {
          jobs: options.jobs,
          onProgress: (done, total) => {
            refresh()
            progress.show(done, total)
          },
        }).finally(release)
        progress.end()
        if (options.json === true) io.stdout.write(`${JSON.stringify(report)}\n`)
        else print(report, io)
        if (report.damage.length > 0) ended(ExitCode.CORRUPT)
      } catch (error) {
        ended(sayFailure(error, io.stderr, options.json === true))
      }
    })
}

function print(report: StoreReport, io: CommandIo): void {
  const { entries, firstIndex, lastIndex, lastTerm, segments, damage, notes } = report
  const range = entries === 0 ? '' : `: index ${firstIndex} to ${lastIndex}, last term ${lastTerm}`
  const lines = [
    `${report.directory}: ${entries} entries in ${segments} data files${range}`,
    `  the log ends at position ${report.endPosition}; ${report.bodyBytes} bytes of bodies`,
    `  term ${report.term ?? 'unknown'}, vote for ${report.votedFor ?? 'nobody'}, ` +
      (report.closedInOrder ? 'clean shutdown' : 'unclean shutdown'),
  ]
  if (report.unsealed > 0)
    lines.push(`  ${report.unsealed} entries were written by Apache DLedger and have no checksums`)
  for (const note of notes) lines.push(`  note: ${note}`)
  if (damage.length === 0) {
    lines.push('no corruption found')
  } else {
    const rows = damage.map(({ kind, file, position, index, lastIndex, reason }) => {
      const which = index < 0 ? '' : index === lastIndex ? index : `${index}–${lastIndex}`
      return [kind, file, position < 0 ? '' : position, which, reason]
    })
    const style = io.stdout.isTTY === true ? 'terminal' : 'plain'
    const heads = columns('Corrupt', 'File', '>Position', '>Index', 'Reason')
    pushAll(lines, ['', ...formatTable(heads, rows, style)])
  }
  io.stdout.write(`${lines.join('\n')}\n`)
}
