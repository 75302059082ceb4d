/**
 * `mqadmin upgrade rollback`: converts a replica's store into a plain store that Apache's broker
 * can open. The source is only read.
 */

import { existsSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type ConfigEntry, LedgerError, parseProperties } from '@ringledger/base'
import {
  type BuilderMark,
  PlainStoreBuilder,
  passedPopsIn,
  StoppedQueues,
  topicsWithHistory,
} from '@ringledger/broker/offline'
import {
  type BuilderRequest,
  RollbackRejected,
  readMigrationFile,
  rollbackStore,
  type StoreBuilder,
} from '@ringledger/migration'
import {
  CQ_UNIT_BYTES,
  KEY_INDEX_DEFAULT_ENTRIES,
  KEY_INDEX_DEFAULT_SLOTS,
  keyIndexFileBytes,
  type ScannedLog,
  SystemTopic,
} from '@ringledger/protocol'
import type { Command } from 'commander'
import { AdminError } from '../client/errors.ts'
import { type AdminIo, show, type TextSink } from '../client/view.ts'
import { listed } from '../scaling/progress.ts'
import { UpgradeExit } from './compare-view.ts'
import { asAdminError, reportRejection } from './failures.ts'
import { ProgressPrinter } from './progress.ts'
import { rollbackConfig } from './rollback-config.ts'
import { type RollbackResult, rollbackView } from './rollback-view.ts'

interface RollbackArguments {
  readonly to: string
  readonly commitlog?: string
  readonly dledgerCommitlog?: string
  readonly config?: string
  readonly dropTimers?: boolean
  readonly dropHistory?: boolean
  readonly json?: boolean
}

/** Sizes of the files in a plain store. Apache's broker rejects files of other sizes. */
interface FileSizes {
  readonly consumeQueueFileBytes: number
  readonly indexSlots: number
  readonly indexEntries: number
}

const DEFAULT_QUEUE_FILE_BYTES = 6_000_000
const MAX_REMARKS = 20

export function addRollback(upgrade: Command, io: AdminIo, exit: (code: number) => void): void {
  upgrade
    .command('rollback')
    .argument('<store>', 'storePathRootDir of a stopped replica')
    .requiredOption('--to <directory>', 'directory for the plain store, which must not exist yet')
    .option('--commitlog <directory>', 'storePathCommitLog, if it is not in the store')
    .option(
      '--dledger-commitlog <directory>',
      'storePathDLedgerCommitLog, if it is not in the store',
    )
    .option(
      '--config <broker.conf>',
      "the old Master's configuration: the source of the file sizes and of <directory>/broker.conf",
    )
    .option(
      '--drop-timers',
      'continue although the store has had timer messages; pending ones are never delivered',
    )
    .option('--drop-history', 'continue although topics have a history, which stays in the bucket')
    .option('--json', 'print one JSON document')
    .description("Convert a replica's store into a plain store for brokers without DLedger.")
    .addHelpText('after', HELP)
    .action(async (store: string, options: RollbackArguments) => {
      const report = await run(store, options, io, exit)
      if (report !== undefined) show(rollbackView(report), io.stdout, options.json === true)
    })
}

const HELP = `
The store is only read. The plain store is named <directory>.part until it is complete. If the
command was killed, run it again to continue.

Exit code:
  0  the plain store is complete
  3  the store cannot be rolled back as it is; the message gives the reason
  1  failed, 64 invalid command line

Example:
  mqadmin upgrade rollback /data/store --to /data/store-plain --config old-broker.conf`

async function run(
  store: string,
  options: RollbackArguments,
  io: AdminIo,
  exit: (code: number) => void,
): Promise<RollbackResult | undefined> {
  const progress = new ProgressPrinter(store, io.stderr)
  const log = firstLines(io.stderr)
  try {
    const sizes = fileSizes(store, options.config)
    rejectTimers(store, options)
    rejectHistory(store, options)
    const entries = options.config ? entriesOf(options.config) : []
    const old = Object.fromEntries(entries.map(({ key, value }) => [key, value]))
    const saved = readMigrationFile(store)?.sealed?.saved ?? {}
    const report = await rollbackStore({
      root: store,
      target: options.to,
      ...(options.commitlog === undefined ? {} : { commitLog: options.commitlog }),
      ...(options.dledgerCommitlog === undefined ? {} : { raftLog: options.dledgerCommitlog }),
      openBuilder: (request) => openBuilder(request, sizes, options, log),
      checkTarget: rejectPassedPops,
      onProgress: (done, total) => progress.report(done, total),
      onNote: log,
    })
    const { text, changed, removed } = rollbackConfig(old, report.target, saved)
    if (options.config === undefined) return { ...report, config: { changed, removed } }
    const path = join(report.target, 'broker.conf')
    // The configuration may have credentials.
    writeFileSync(path, text, { mode: statSync(options.config).mode & 0o777, flush: true })
    return { ...report, config: { path, changed, removed } }
  } catch (error) {
    if (!(error instanceof RollbackRejected)) throw asAdminError(error)
    reportRejection(error, options.json === true, io)
    exit(UpgradeExit.DIFFERENT)
    return undefined
  } finally {
    progress.end()
  }
}

/** Prints the first lines only: a remark about one queue often applies to all of them. */
function firstLines(sink: TextSink): (line: string) => void {
  let lines = 0
  return (line) => {
    if (++lines <= MAX_REMARKS) sink.write(`${line}\n`)
    else if (lines === MAX_REMARKS + 1) sink.write('further remarks are not shown\n')
  }
}

function openBuilder(
  { resume, ...request }: BuilderRequest,
  sizes: FileSizes,
  options: RollbackArguments,
  log: (line: string) => void,
): StoreBuilder {
  return new PlainStoreBuilder({
    ...request,
    ...sizes,
    log,
    ...(options.dropTimers === true ? { dropTimers: true } : {}),
    // An earlier run got it from `save` of the same class.
    ...(resume === undefined
      ? {}
      : { resume: { endOffset: resume.endOffset, mark: resume.mark as BuilderMark } }),
  })
}

/** The file sizes from the configuration if it is given, else those of the store's own files. */
function fileSizes(store: string, config: string | undefined): FileSizes {
  if (config !== undefined) return sizesOfConfig(config)
  const queues = new StoppedQueues(join(store, 'consumequeue'))
  const index = join(store, 'index')
  const names = existsSync(index) ? readdirSync(index).filter((name) => /^\d{17}$/.test(name)) : []
  const indexBytes = names.map((name) => statSync(join(index, name)).size)
  const usual = keyIndexFileBytes(KEY_INDEX_DEFAULT_SLOTS, KEY_INDEX_DEFAULT_ENTRIES)
  if (indexBytes.some((bytes) => bytes !== usual)) {
    throw new AdminError(
      `${index} has files of ${indexBytes[0]} bytes: maxHashSlotNum or maxIndexNum is not the default`,
      'pass the configuration file with these settings: --config broker.conf',
    )
  }
  return {
    consumeQueueFileBytes: queues.fileBytes ?? DEFAULT_QUEUE_FILE_BYTES,
    indexSlots: KEY_INDEX_DEFAULT_SLOTS,
    indexEntries: KEY_INDEX_DEFAULT_ENTRIES,
  }
}

/** @throws LedgerError BAD_CONFIG: with a misread file, the new store would get wrong file sizes. */
function entriesOf(path: string): ConfigEntry[] {
  const { entries, problems } = parseProperties(readFileSync(path))
  if (problems.length === 0) return entries
  const reasons = problems.map(({ line, message }) => `${path}:${line}: ${message}`)
  throw new LedgerError('BAD_CONFIG', reasons.join('\n'))
}

function sizesOfConfig(path: string): FileSizes {
  const entries = entriesOf(path)
  const value = (key: string, usual: number): number => {
    const text = entries.findLast((entry) => entry.key === key)?.value
    if (text === undefined) return usual
    if (/^[1-9]\d{0,9}$/.test(text)) return Number(text)
    throw new LedgerError(
      'BAD_CONFIG',
      `${path}: ${key}=${text} must be a whole number of at least 1`,
    )
  }
  const queueBytes = value('mappedFileSizeConsumeQueue', DEFAULT_QUEUE_FILE_BYTES)
  return {
    consumeQueueFileBytes: Math.ceil(queueBytes / CQ_UNIT_BYTES) * CQ_UNIT_BYTES,
    indexSlots: value('maxHashSlotNum', KEY_INDEX_DEFAULT_SLOTS),
    indexEntries: value('maxIndexNum', KEY_INDEX_DEFAULT_ENTRIES),
  }
}

/**
 * Rejects a store with timer messages. Apache's timer refers to messages by their offset, which a
 * rollback changes, so it would deliver earlier messages again.
 */
function rejectTimers(store: string, { dropTimers }: RollbackArguments): void {
  if (dropTimers === true) return
  const queues = new StoppedQueues(join(store, 'consumequeue'))
  for (const { topic, maxOffset } of queues.ends(Number.MAX_SAFE_INTEGER)) {
    if (topic !== SystemTopic.TIMER) continue
    throw new RollbackRejected(
      `the store has had ${maxOffset} timer messages (${SystemTopic.TIMER}), and a rollback loses those that are still pending`,
      'run the broker group until its metric rocketmq_timing_messages is 0, or accept their loss; then add --drop-timers',
    )
  }
}

function rejectHistory(store: string, { dropHistory }: RollbackArguments): void {
  const topics = dropHistory === true ? [] : topicsWithHistory(store)
  if (topics.length === 0) return
  throw new RollbackRejected(
    `Apache's broker cannot read the history of ${listed(topics, 'topic')} in object storage`,
    'let consumers catch up with the local log, then add --drop-history: older messages are left behind',
  )
}

/** Only the plain store has the last entries, which the replica may not have applied. */
function rejectPassedPops(directory: string, log: ScannedLog): void {
  const groups = [...new Set(passedPopsIn(directory, log).map(({ group }) => group))]
  if (groups.length === 0) return
  throw new RollbackRejected(
    `Apache's broker would skip unacknowledged messages of ${listed(groups, 'consumer group')}, because the last leader did not finish a clean stop`,
    'start the replicas, stop the consumers, and stop the leader cleanly before the others; then roll back its store',
  )
}
