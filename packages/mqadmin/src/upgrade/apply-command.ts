/**
 * `mqadmin upgrade apply`: converts the configuration of a Master/Slave broker into that of a Raft
 * replica.
 */

import { constants, copyFileSync, readFileSync, realpathSync, statSync } from 'node:fs'
import { LedgerError, parseProperties, replaceFile } from '@ringledger/base'
import { readBrokerConfig } from '@ringledger/config'
import { systemEnvironment } from '@ringledger/config/environment'
import { type KeptSettings, safeSettings } from '@ringledger/migration'
import { formatPeers, parsePeers } from '@ringledger/settings'
import type { Command } from 'commander'
import { UsageError } from '../client/errors.ts'
import { type AdminIo, show, type View } from '../client/view.ts'
import { type BrokerGroupKeys, unifiedDiff, withBrokerGroup } from './broker-conf-edit.ts'
import { UpgradeExit } from './compare-view.ts'
import { asAdminError, reportReasons } from './failures.ts'
import { KEEP_OPTIONS } from './keep-options.ts'

interface ApplyArguments extends KeptSettings {
  readonly group: string
  readonly peers: string
  readonly self: string
  readonly preferredLeader?: string
  readonly witness?: string
  readonly write?: boolean
  readonly json?: boolean
}

interface Applied {
  readonly path: string
  readonly diff: string
  readonly warnings: readonly string[]
  readonly written: boolean
  /** Where the old file is kept. */
  readonly backup?: string
}

/** Apache's broker also listens on this port, for requests that must not wait behind pulls. */
const FAST_PORT_BELOW = 2

const HELP = `
Shows the difference; only --write changes the file. The old file is kept as
<broker.conf>.bak-<time>. The command also sets flushDiskType=SYNC_FLUSH and
cleanFileForciblyEnable=false. storePathRootDir and all other settings stay as they are.

Exit code:
  0  the difference was shown or written
  3  a broker could not start with the result; the message has every reason
  1  failed, 64 invalid command line

Example:
  mqadmin upgrade apply broker.conf --group RaftNode00 --self n0 \\
    --peers "n0-10.0.0.1:40911;n1-10.0.0.2:40911;n2-10.0.0.3:40911"`

export function addApply(upgrade: Command, io: AdminIo, exit: (code: number) => void): void {
  const command = upgrade
    .command('apply')
    .argument('<broker.conf>', 'configuration of the stopped broker')
    .requiredOption('--group <name>', 'dLegerGroup; usually the same as brokerName')
    .requiredOption(
      '--peers <members>',
      'dLegerPeers, n0-host:port;n1-host:port;…, equal on all replicas',
    )
    .requiredOption('--self <id>', 'dLegerSelfId: which of the peers this broker is')
    .option(
      '--preferred-leader <ids>',
      'preferredLeaderId: the replica that leads whenever possible',
    )
    .option('--witness <ids>', 'dLegerWitnesses: the peers that keep only the newest messages')
  for (const { flags, description } of KEEP_OPTIONS) command.option(flags, description)
  command
    .option('--write', 'write the file and keep a backup of the old one')
    .option('--json', 'print one JSON document')
    .description('Convert the configuration of a Master or Slave into that of a Raft replica.')
    .addHelpText('after', HELP)
    .action((path: string, options: ApplyArguments) => {
      const applied = apply(path, options, io, exit)
      if (applied !== undefined) show(appliedView(applied), io.stdout, options.json === true)
    })
}

function apply(
  path: string,
  options: ApplyArguments,
  io: AdminIo,
  exit: (code: number) => void,
): Applied | undefined {
  const keys = groupKeys(options)
  try {
    const file = realpathSync(path)
    const before = readFileSync(file)
    const { entries } = parseProperties(before)
    const safe = safeSettings(
      Object.fromEntries(entries.map(({ key, value }) => [key, value])),
      options,
    )
    const after = withBrokerGroup(before, keys, safe.values)
    const warnings = [...check(path, before, after), ...safe.notes]
    const diff = unifiedDiff(before.toString(), after.toString(), path, `${path} (new)`)
    if (options.write !== true || diff === '') return { path, diff, warnings, written: false }
    return { path, diff, warnings, written: true, backup: replace(file, after) }
  } catch (error) {
    if (!(error instanceof LedgerError) || error.code !== 'BAD_CONFIG') throw asAdminError(error)
    reportReasons(error.message.split('\n'), options.json === true, io)
    exit(UpgradeExit.DIFFERENT)
    return undefined
  }
}

function groupKeys({
  group,
  peers,
  self,
  preferredLeader,
  witness,
}: ApplyArguments): BrokerGroupKeys {
  const members = parsePeers(peers)
  if (typeof members === 'string') throw new UsageError(`option --peers: ${members}`)
  if (!members.some(({ id }) => id === self)) {
    const ids = members.map(({ id }) => id).join(', ')
    throw new UsageError(`option --self: ${self} is not one of the peers (${ids})`)
  }
  return { group, peers: formatPeers(members), self, preferredLeader, witness }
}

/**
 * Checks the new configuration. Returns warnings, with line numbers of the file as it is now.
 * @throws LedgerError BAD_CONFIG with every reason why a broker could not start with it
 */
function check(path: string, before: Buffer, after: Buffer): readonly string[] {
  const old = parseProperties(before)
  const lineOf = new Map(old.entries.map(({ key, line }) => [key, line]))
  const entries = parseProperties(after).entries.map((entry) => {
    return { ...entry, line: lineOf.get(entry.key) ?? 0 }
  })
  const { settings, warnings } = readBrokerConfig({ ...old, path, entries }, systemEnvironment())
  const self = settings.peers.find(({ id }) => id === settings.dLegerSelfId)
  if (self?.port === settings.listenPort - FAST_PORT_BELOW) {
    throw new LedgerError(
      'BAD_CONFIG',
      `${path}: port ${self.port} of ${self.id} is listenPort - 2, where Apache's broker also listens: choose another port`,
    )
  }
  const others: string[] = []
  if (settings.dLegerGroup !== settings.brokerName) {
    others.push(
      `${path}: dLegerGroup=${settings.dLegerGroup} is not brokerName=${settings.brokerName}; clients identify the broker group by brokerName, which all replicas must share`,
    )
  }
  return [...warnings, ...others]
}

/** Replaces the file, atomically and on disk. Returns where the old one is kept. */
function replace(file: string, bytes: Buffer): string {
  const backup = `${file}.bak-${new Date().toISOString().replace(/\D/g, '').slice(0, 17)}`
  copyFileSync(file, backup, constants.COPYFILE_EXCL)
  replaceFile(file, bytes, statSync(file).mode)
  return backup
}

function appliedView(applied: Applied): View {
  const { path, diff, warnings, written, backup } = applied
  const end =
    diff === ''
      ? `${path} already has these settings.`
      : written
        ? `${path} was written; the old file is ${backup}.`
        : 'Nothing was written; add --write to change the file.'
  const sections = [diff, warnings.map((line) => `note  ${line}`).join('\n'), end]
    .filter((text) => text !== '')
    .map((text) => ({ kind: 'text' as const, text }))
  return { json: applied, sections }
}
