/**
 * What a live migration stores: the entries of its journal in the Raft log, and each replica's note
 * in `config/`. Everything is checked when it is read from disk or from a request.
 */
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { LedgerError, makeDirectory, parseReportedAddress, replaceFile } from '@ringledger/base'
import { formatChecksummed, isCount, isObject, verifyChecksummed } from '@ringledger/store/state'
import { MIGRATION_FILE } from '../settings.ts'
import type { Confirmation, MigrationPlan, SwitchOptions } from './control.ts'

export type Settings = Readonly<Record<string, string>>

/** A journal entry. It is committed before the attempt changes anything at an old broker. */
export interface Attempt {
  readonly number: number
  readonly phase: 'moving' | 'reverting' | 'reverted' | 'sealed'
  readonly master: string
  /** Identifies the master's process. */
  readonly bootedAt: string
  readonly others: readonly string[]
  /** Old brokers of earlier attempts that are not registered now. */
  readonly absent: readonly string[]
  /** The old broker group replaces a failed master: controller mode or DLedger mode. */
  readonly electsMaster: boolean
  /** The time until which a fenced broker rejects sends. It identifies this migration's fence. */
  readonly stamp: string
  /** The master's own values of the settings that the attempt changes. */
  readonly saved: Settings
  readonly waitMs: number
  readonly reason: string
  readonly seal?: Seal
}

export interface Seal {
  readonly endPosition: number
  readonly atMs: number
  /** The progress of Apache's timer, in base64; empty without a timer. */
  readonly timerCheck: string
}

export interface MigrationFile {
  readonly plan: MigrationPlan
  readonly bytesPerSecond: number
  /** This replica confirmed an end, and the attempt was not reverted since. */
  readonly frozen?: { readonly attempt: number; readonly endPosition: number } | undefined
  /** The sealed log is durable: the store is an ordinary migrated one. */
  readonly sealed?: Attempt | undefined
}

type Check = (value: unknown) => boolean

const isText: Check = (value) => typeof value === 'string'
const isNumber: Check = (value) => isCount(value)
const isPositive: Check = (value) => isCount(value) && value > 0
const isAddress: Check = (value) =>
  typeof value === 'string' && typeof parseReportedAddress(value) !== 'string'
const isAddressList: Check = (value) => Array.isArray(value) && value.every(isAddress)

function shaped(fields: Readonly<Record<string, Check>>): Check {
  return (value) =>
    isObject(value) && Object.entries(fields).every(([name, check]) => check(value[name]))
}

function tableOf(check: Check): Check {
  return (value) => isObject(value) && Object.values(value).every(check)
}

function optional(check: Check): Check {
  return (value) => value === undefined || check(value)
}

function reader<Value>(what: string, check: Check): (value: unknown) => Value {
  return (value) => {
    if (check(value)) return value as Value
    throw new LedgerError('BAD_REQUEST', `${what} of the live migration is invalid`)
  }
}

const isPlan = shaped({
  master: isAddress,
  firstPosition: isNumber,
  raftFirstPosition: isPositive,
  baseTerm: isNumber,
  replicas: tableOf(isAddress),
})

const isAttempt = shaped({
  number: isPositive,
  phase: (value) => ['moving', 'reverting', 'reverted', 'sealed'].includes(value as string),
  master: isAddress,
  bootedAt: isText,
  others: isAddressList,
  absent: isAddressList,
  electsMaster: (value) => typeof value === 'boolean',
  stamp: isText,
  saved: tableOf(isText),
  waitMs: isNumber,
  reason: isText,
  seal: optional(shaped({ endPosition: isNumber, atMs: isNumber, timerCheck: isText })),
})

type Reader<Value> = (value: unknown) => Value

/** These throw LedgerError BAD_REQUEST. */
export const readAttempt: Reader<Attempt> = reader('a journal entry', isAttempt)
export const readPrepare: Reader<Pick<MigrationFile, 'plan' | 'bytesPerSecond'>> = reader(
  'the plan',
  shaped({ plan: isPlan, bytesPerSecond: isPositive }),
)
export const readSwitchOptions: Reader<SwitchOptions> = reader(
  'an option',
  shaped({ waitMs: isNumber, holdLimitMs: isPositive }),
)
export const readEnd: Reader<Pick<Confirmation, 'endPosition'>> = reader(
  'the end',
  shaped({ endPosition: isNumber }),
)
export const readConfirmation: Reader<Confirmation> = reader(
  'the end',
  shaped({
    term: isNumber,
    attempt: isPositive,
    master: isAddress,
    bootedAt: isText,
    endPosition: isNumber,
  }),
)

const isFile = shaped({
  plan: isPlan,
  bytesPerSecond: isPositive,
  frozen: optional(shaped({ attempt: isPositive, endPosition: isNumber })),
  sealed: optional(isAttempt),
})

/** @throws LedgerError CORRUPT */
export function readMigrationFile(root: string): MigrationFile | undefined {
  const path = join(root, 'config', MIGRATION_FILE)
  if (!existsSync(path)) return undefined
  try {
    const text = readFileSync(path, 'utf8')
    verifyChecksummed(text)
    const { plan, bytesPerSecond, frozen, sealed } = reader<MigrationFile>(
      'the note',
      isFile,
    )(JSON.parse(text))
    return { plan, bytesPerSecond, frozen, sealed }
  } catch (cause) {
    throw new LedgerError('CORRUPT', `${path} is corrupt or unreadable`, { cause })
  }
}

/** Durable on return. @throws LedgerError DISK_FULL, DISK_FAILED */
export function writeMigrationFile(root: string, file: MigrationFile): void {
  makeDirectory(join(root, 'config'))
  replaceFile(join(root, 'config', MIGRATION_FILE), Buffer.from(formatChecksummed(file)))
}
