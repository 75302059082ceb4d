/** Validates the options of `openLedger`, applies defaults and derives the components' settings. */

import { isLoopbackHost, LedgerError, witnessProblem } from '@ringledger/base'
import {
  checkPeerTls,
  type PeerSecrets,
  type PeerTlsSettings,
  TLS_MODES,
} from '@ringledger/network'
import { CHANNEL_BARRIER } from '@ringledger/protocol'
import type { LedgerOptions, LedgerTls } from '../shared/ledger.ts'
import { addressesOf, DEFAULT_FOUNDING_WAIT_MS, type LedgerSettings } from '../shared/settings.ts'
import { kindOf, warnOfUnknown } from './arguments.ts'

const KIB = 1024
const MIB: number = KIB * KIB
const PAGE_BYTES: number = 4 * KIB
const MIN_SEGMENT_BYTES: number = 4 * KIB
const MAX_SEGMENT_BYTES: number = 2 * KIB * MIB - PAGE_BYTES
const MIN_ENTRY_BYTES = 64
/** The largest batch is 2 MiB; half of the arena is for uncommitted entries. */
const MIN_ARENA_BYTES: number = 8 * MIB
const ARENA_ENTRIES = 8
const MIN_ELECTION_MS = 200
/** Whoever reaches the port can try secrets, and whoever sees a handshake can do so offline. */
const MIN_SECRET_CHARACTERS = 16
const MAX_TIME_MS = 3_600_000

type OptionType = 'boolean' | 'string' | 'number' | 'function' | 'array' | 'object'

/** The type of every option. The compiler checks that the table is complete. */
const TYPES: Readonly<Record<keyof LedgerOptions, OptionType>> = {
  directory: 'string',
  group: 'string',
  selfId: 'string',
  members: 'array',
  joins: 'boolean',
  foundingWaitMs: 'number',
  bindAddress: 'string',
  secret: 'string',
  alternateSecret: 'string',
  allowReplicasWithoutSecret: 'boolean',
  tls: 'object',
  preferredLeaderId: 'string',
  electionTimeoutMs: 'number',
  heartbeatIntervalMs: 'number',
  segmentBytes: 'number',
  arenaBytes: 'number',
  maxEntryBytes: 'number',
  minimumFreeBytes: 'number',
  durability: 'string',
  log: 'function',
  debugLog: 'function',
  snapshot: 'function',
}
/** For these, null has always meant the default. */
const MAY_BE_NULL: ReadonlySet<string> = new Set(['number', 'function'])

/** Rejects an option of the wrong type, and warns about unknown options. */
function checkTypes(options: LedgerOptions): void {
  if (typeof options !== 'object' || options === null) {
    reject(`openLedger takes an object such as { directory: 'data' }, not ${kindOf(options)}`)
  }
  for (const [name, value] of Object.entries(options)) {
    if (!Object.hasOwn(TYPES, name)) {
      warnOfUnknown('openLedger', name, Object.keys(TYPES))
      continue
    }
    const type = TYPES[name as keyof LedgerOptions]
    if (value === undefined || (value === null && MAY_BE_NULL.has(type))) continue
    const isRight = type === 'array' ? Array.isArray(value) : typeof value === type
    if (!isRight) reject(`${name} must be ${kindOfType(type)}, not ${kindOf(value)}`)
  }
  for (const member of options.members ?? []) {
    if (typeof member?.id !== 'string' || typeof member.host !== 'string') {
      reject("each of the members must be like { id: 'n0', host: '10.0.0.1', port: 40911 }")
    }
    if (member.witness !== undefined && typeof member.witness !== 'boolean') {
      reject(`witness of replica ${member.id} must be a boolean, not ${kindOf(member.witness)}`)
    }
  }
}

function kindOfType(type: string): string {
  return /^[ao]/.test(type) ? `an ${type}` : `a ${type}`
}

/** @throws LedgerError BAD_CONFIG naming the option */
export function settingsOf(options: LedgerOptions): LedgerSettings {
  checkTypes(options)
  const { members = [], selfId = 'n0', group = 'ledger', directory } = options
  if (typeof directory !== 'string' || directory === '')
    reject('directory is missing: specify the directory for the log')
  if (group === '') reject('group must not be empty')
  if (!/^[A-Za-z0-9_]{1,64}$/.test(selfId)) {
    reject(`selfId "${selfId}" must consist of 1 to 64 letters, digits and _`)
  }
  const self = members.find((member) => member.id === selfId)
  checkMembers(options, self !== undefined)
  const maxEntryBytes = options.maxEntryBytes ?? MIB
  const segmentBytes = options.segmentBytes ?? 64 * MIB
  const electionTimeoutMs = options.electionTimeoutMs ?? 600
  const heartbeatIntervalMs = options.heartbeatIntervalMs ?? Math.min(100, electionTimeoutMs / 2)
  requireWhole('segmentBytes', segmentBytes, MIN_SEGMENT_BYTES, MAX_SEGMENT_BYTES)
  requireWhole('maxEntryBytes', maxEntryBytes, MIN_ENTRY_BYTES, MAX_SEGMENT_BYTES)
  requireWhole('electionTimeoutMs', electionTimeoutMs, MIN_ELECTION_MS, MAX_TIME_MS)
  const arenaBytes = arenaBytesOf(options, maxEntryBytes)
  if (!(heartbeatIntervalMs >= 1) || heartbeatIntervalMs > electionTimeoutMs / 2) {
    reject(`heartbeatIntervalMs must be from 1 to half of electionTimeoutMs (${electionTimeoutMs})`)
  }
  if (options.durability !== undefined && !['sync', 'memory'].includes(options.durability)) {
    reject(`durability must be "sync" or "memory", not "${options.durability}"`)
  }
  const { preferredLeaderId, minimumFreeBytes } = options
  const tls = options.tls && peerTlsOf(options.tls)
  return {
    group,
    selfId,
    members,
    ...(options.joins === true ? { joins: true } : {}),
    foundingWaitMs: foundingWaitMsOf(options),
    bindAddress: options.bindAddress ?? self?.host ?? '127.0.0.1',
    electionTimeoutMs,
    heartbeatIntervalMs,
    segmentBytes,
    syncBeforeAck: options.durability !== 'memory',
    arenaBytes,
    maxEntryBytes: Math.min(maxEntryBytes, segmentBytes - 8),
    barrierChannel: CHANNEL_BARRIER,
    ...(preferredLeaderId === undefined
      ? {}
      : { preferredLeaderIds: preferredLeaderId.split(';') }),
    ...(tls === undefined ? {} : { tls }),
    secrets: secretsOf(options),
    store: {
      rootDirectory: directory,
      selfId,
      ...(self?.witness && { isWitness: true }),
      members: addressesOf(members),
      segmentBytes,
      ...(minimumFreeBytes === undefined ? {} : { minimumFreeBytes }),
    },
  }
}

function secretsOf(options: LedgerOptions): PeerSecrets | undefined {
  const { secret, alternateSecret, allowReplicasWithoutSecret = false } = options
  for (const [name, value] of Object.entries({ secret, alternateSecret })) {
    if (value === undefined || value.length >= MIN_SECRET_CHARACTERS) continue
    reject(
      `${name} must have at least ${MIN_SECRET_CHARACTERS} characters: use a random one, such as from openssl rand -hex 32`,
    )
  }
  if (secret === undefined) {
    if (alternateSecret !== undefined) reject('alternateSecret needs secret')
    return undefined
  }
  const alternates = alternateSecret === undefined ? [] : [alternateSecret]
  return { accepted: [secret, ...alternates], isOptional: allowReplicasWithoutSecret }
}

/**
 * Not part of `settingsOf`, because backups and restores open no port.
 * @throws LedgerError BAD_CONFIG if other hosts could pose as a replica
 */
export function rejectUnprotected(options: LedgerOptions): void {
  const { members = [], bindAddress = 'localhost', secret, tls } = options
  if (members.length === 0 || options.allowReplicasWithoutSecret === true) return
  if (secret !== undefined || tls?.mode === 'enforcing') return
  const host = [...members.map((one) => one.host), bindAddress].find((one) => !isLoopbackHost(one))
  if (host === undefined) return
  reject(
    `whoever reaches ${host} could pose as a replica, and read and change the log: give all replicas the same secret (ledger server --secret-file), ` +
      "or tls with mode 'enforcing' (--peer-tls). On a network that only they can reach, allowReplicasWithoutSecret (--allow-replicas-without-secret) is enough",
  )
}

function foundingWaitMsOf(options: LedgerOptions): number {
  const waitMs = options.foundingWaitMs ?? DEFAULT_FOUNDING_WAIT_MS
  if (!(waitMs >= 0)) reject(`foundingWaitMs must be 0 or more, or Infinity, not ${waitMs}`)
  return waitMs
}

function peerTlsOf({ mode, certPath, keyPath, ...more }: LedgerTls): PeerTlsSettings {
  if (!TLS_MODES.includes(mode)) reject(`tls.mode must be one of ${TLS_MODES.join(', ')}`)
  for (const [name, value] of Object.entries({ certPath, keyPath, ...more })) {
    if (value !== undefined && typeof value !== 'string') reject(`tls.${name} must be a string`)
  }
  const { keyPassword = '', trustCertPath = '' } = more
  const tls = { mode, certPath: certPath ?? '', keyPath: keyPath ?? '', keyPassword, trustCertPath }
  checkPeerTls(tls)
  return tls
}

function checkMembers(
  { members = [], preferredLeaderId, ...options }: LedgerOptions,
  isSelfMember: boolean,
) {
  const preferredIds = preferredLeaderId?.split(';') ?? []
  const ids = members.length === 0 ? [options.selfId ?? 'n0'] : members.map(({ id }) => id)
  const stranger = preferredIds.find((id) => !ids.includes(id))
  if (stranger !== undefined && options.joins !== true) {
    reject(`preferredLeaderId "${stranger}" is not the id of a replica`)
  }
  if (members.length === 0) {
    if (options.joins === true) {
      reject('a joining replica needs `members` with at least itself, for its address')
    }
    return
  }
  if (!isSelfMember) reject(`selfId "${options.selfId ?? 'n0'}" is not among the members`)
  for (const { id, host, port } of members) {
    if (!/^[A-Za-z0-9_]{1,64}$/.test(id))
      reject(`replica id "${id}" must consist of 1 to 64 letters, digits and _`)
    if (host === '') reject(`replica ${id} has no host`)
    requireWhole(`port of replica ${id}`, port, 1, 65_535)
  }
  if (new Set(members.map(({ id }) => id)).size !== members.length) {
    reject('the replica ids in members must be unique')
  }
  const witnesses = members.filter(({ witness }) => witness)
  for (const { id } of witnesses) {
    if (preferredIds.includes(id))
      reject(`preferredLeaderId "${id}" is a witness, which serves no client`)
  }
  if (options.joins === true) return
  const problem = witnessProblem(members.length, witnesses.length)
  if (problem !== '') reject(problem)
}

function arenaBytesOf(options: LedgerOptions, maxEntryBytes: number): number {
  const asked = options.arenaBytes ?? 32 * MIB
  requireWhole('arenaBytes', asked, PAGE_BYTES, 4 * KIB * MIB)
  const needed = Math.max(asked, MIN_ARENA_BYTES, ARENA_ENTRIES * (maxEntryBytes + PAGE_BYTES))
  return Math.ceil(needed / PAGE_BYTES) * PAGE_BYTES
}

function requireWhole(name: string, value: number, low: number, high: number): void {
  if (Number.isSafeInteger(value) && value >= low && value <= high) return
  reject(`${name} must be an integer from ${low} to ${high}, not ${value}`)
}

function reject(reason: string): never {
  throw new LedgerError('BAD_CONFIG', reason)
}
