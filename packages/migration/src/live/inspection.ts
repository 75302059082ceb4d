/**
 * Checks from one replica whether the old broker group can be migrated to it, and changes nothing.
 * Invariant: whatever would be lost, or would make clients fail, is a problem and not a note.
 */

import { statfsSync } from 'node:fs'
import { connect } from 'node:net'
import { makeDirectory, parseReportedAddress, pushAll } from '@ringledger/base'
import { RequestCode } from '@ringledger/protocol'
import { DLedgerClient } from '../copy/dledger-stream.ts'
import type { MigrationSettings } from '../settings.ts'
import { MUST_EQUAL, MUST_KEEP, SHOULD_EQUAL } from '../settings.ts'
import type { Inspection, SourceFacts } from './control.ts'
import { type LogRange, ledgerPeerOf, type Master, type OldBrokers } from './old-brokers.ts'
import { hasTimer, type OldTables, readOldTables } from './old-tables.ts'
import { bodyOf, messageOf, type Remote, type Timers, tableIn, tableOf } from './remote.ts'
import type { Members, Routes } from './routes.ts'

const VERSIONS = /^V(4_9|5)_/
const SAMPLE_MS = 1_000
const CONNECT_TIMEOUT_MS = 3_000
const MAX_LISTED_GROUPS = 200
/** Consume queues and key index come on top of the log. */
const SPACE_FACTOR = 1.2
const OFFLINE = 'use the offline migration'

/** Settings of the master that block a live migration if they are true. */
const UNSUPPORTED: Readonly<Record<string, string>> = {
  aclEnable: `the relay would hide the clients' addresses from the allowlists; ${OFFLINE}`,
  enableLmq: `the offsets of light queues are not read; ${OFFLINE}`,
  enableSlaveActingMaster:
    'a slave would act for the fenced master; set it to false on all old brokers',
  enableRemoteEscape:
    'the fenced master would pass messages to other broker groups; set it to false',
  duplicationEnable: `the fence would not stop sends; ${OFFLINE}`,
  popConsumerKVServiceEnable: `pops in RocksDB cannot be read; ${OFFLINE}`,
  transRocksDBEnable: `transactions in RocksDB cannot be read; ${OFFLINE}`,
  timerRocksDBEnable: `the progress of timers in RocksDB cannot be read; ${OFFLINE}`,
}

export interface InspectionDependencies {
  readonly settings: MigrationSettings
  readonly old: OldBrokers
  readonly routes: Routes
  readonly timers: Timers
  /** Where this replica's copy ends, if it has one. */
  readonly copiedPosition: number | undefined
}

export async function inspect(dependencies: InspectionDependencies): Promise<Inspection> {
  const problems: string[] = []
  const notes: string[] = []
  try {
    return { source: await inspectSource(dependencies, problems, notes), problems, notes }
  } catch (error) {
    return { source: undefined, problems: [...problems, messageOf(error)], notes }
  }
}

async function inspectSource(
  { settings, old, routes, timers, copiedPosition }: InspectionDependencies,
  problems: string[],
  notes: string[],
): Promise<SourceFacts> {
  const members = await routes.members()
  const master = await old.findMaster(members.flatMap(({ 0: address }) => address ?? []))
  const { address } = master
  const before = await old.rangeOf(address)
  const sampledMs = timers.nowMs()
  const sampled = timers.after(SAMPLE_MS)
  pushAll(problems, settingProblems(master, before, settings))
  pushAll(notes, settingNotes(master, settings))
  const nameServers = { own: settings.nameServers, members, old: await routes.oldNameServers() }
  checkNameServers(nameServers, master.settings.namesrvAddr ?? '', before.version, problems, notes)
  // Without a body the request changes nothing, but needs the same permission as the fence.
  await bodyOf(old.remote, address, { code: RequestCode.UPDATE_BROKER_CONFIG })
  pushAll(
    problems,
    await (master.mode === 'DLedger mode' ? ledgerProblems(master, before) : haProblems(master)),
  )
  if (master.mode === 'controller mode') {
    pushAll(problems, await epochProblems(old.remote, address, before))
  }
  if (hasTimer(master))
    await bodyOf(old.remote, address, { code: RequestCode.GET_TIMER_CHECK_POINT })
  const others = [...new Set(members.flatMap(({ 0: _, ...slaves }) => Object.values(slaves)))]
  if (master.mode !== 'Master/Slave') pushAll(notes, await unreachableNotes(old, others))
  // As in the switch, the second read counts.
  await readOldTables(old.remote, master)
  const readMs = timers.nowMs()
  const tables = await readOldTables(old.remote, master)
  const tablesMs = Math.ceil(timers.nowMs() - readMs)
  checkTables(tables, problems, notes)
  const groups = Object.keys(tableOf(tables.groups.subscriptionGroupTable))
  const clients = await clientsOf(old.remote, address, groups)
  await sampled
  const { minPosition, maxPosition, version } = await old.rangeOf(address)
  pushAll(problems, spaceProblems(settings, maxPosition - (copiedPosition ?? minPosition)))
  const writtenBytes = maxPosition - before.maxPosition
  return {
    ...{ master: address, version, minPosition, maxPosition, tablesMs, clients },
    others,
    mode: master.mode,
    stateVersion: Number(tableOf(tables.topics.dataVersion).stateVersion ?? 0),
    fileBytes: Number(master.settings.mappedFileSizeCommitLog),
    writeBytesPerSecond: Math.round((1_000 * writtenBytes) / (timers.nowMs() - sampledMs)),
    topics: Object.keys(tableOf(tables.topics.topicConfigTable)).length,
    consumerGroups: groups.length,
    users: tables.records.flatMap((record) => (record.kind === 'users' ? record.users : [])).length,
  }
}

interface NameServers {
  /** This replica's. */
  readonly own: readonly string[]
  /** What each of them lists. */
  readonly members: readonly Members[]
  /** Those of 4.9. */
  readonly old: readonly string[]
}

/** `theirs`: the master's `namesrvAddr`. Clients move only if their name server names the relay. */
export function checkNameServers(
  { own, members, old }: NameServers,
  theirs: string,
  masterVersion: string,
  problems: string[],
  notes: string[],
): void {
  for (const address of masterVersion.startsWith('V4') ? [] : old) {
    problems.push(
      `the name server ${address} runs 4.9, so the master would displace the relay: upgrade it, or ${OFFLINE}`,
    )
  }
  for (const address of own.filter((_, at) => members[at]?.[0] === undefined)) {
    notes.push(`the name server ${address} lists no master of this broker group`)
  }
  const all = [...new Set(theirs.split(';').map((one) => one.trim()))].filter((one) => one !== '')
  const missing = all.filter((one) => !own.includes(one))
  if (missing.length === 0) return
  const text = `the master also registers with ${missing.join(', ')}, whose clients would not move`
  // With as many addresses here, they may be other names of the same servers.
  if (all.length > own.length) problems.push(`${text}: set namesrvAddr=${theirs}`)
  else notes.push(`${text}, unless namesrvAddr here names the same servers`)
}

/** The fence includes every broker that could be elected. It may be back before the switch. */
async function unreachableNotes(old: OldBrokers, others: readonly string[]): Promise<string[]> {
  const noteOf = (address: string): Promise<string[]> =>
    old.settingsOf(address, CONNECT_TIMEOUT_MS).then(
      () => [],
      (error) => [
        `the switch is reverted unless ${address} can be fenced (${messageOf(error)}): ` +
          'start that broker, or wait until the name servers have dropped it',
      ],
    )
  return (await Promise.all(others.map(noteOf))).flat()
}

function settingProblems(master: Master, range: LogRange, own: MigrationSettings): string[] {
  const theirs = master.settings
  const differs = (key: keyof MigrationSettings & string): string =>
    `${key} is ${theirs[key] ?? false} on the master and ${own[key]} here: set the master's value`
  const isOn = (key: string): boolean => theirs[key] === 'true'
  const problems = [
    ...Object.entries(UNSUPPORTED).flatMap(([key, why]) =>
      isOn(key) ? `${key}=true: ${why}` : [],
    ),
    ...MUST_EQUAL.filter((key) => key in theirs && theirs[key] !== String(own[key])).map(differs),
    ...MUST_KEEP.filter((key) => isOn(key) && !own[key]).map(differs),
  ]
  for (const key of ['authenticationEnabled', 'authorizationEnabled'] as const) {
    if (isOn(key) !== own[key]) problems.push(differs(key))
  }
  if (Number(theirs.maxMessageSize) > own.maxMessageSize) problems.push(differs('maxMessageSize'))
  if (!VERSIONS.test(range.version)) {
    problems.push(
      `the master runs ${range.version}, but only 4.9 and 5.x can be migrated live; upgrade it first`,
    )
  }
  if (theirs.messageStorePlugIn) {
    problems.push(
      `messageStorePlugIn=${theirs.messageStorePlugIn}: only the local commit log is copied; let consumers catch up, and remove the setting`,
    )
  }
  if (hasTimer(master) && !('timerEnableRetryUntilSuccess' in theirs)) {
    problems.push(
      `${range.version} lacks the setting timerEnableRetryUntilSuccess, so a revert could lose timer messages; upgrade it, or ${OFFLINE}`,
    )
  }
  if (Number(theirs.reviveScanTime) < 0) {
    problems.push('the master redelivers no popped messages: set reviveScanTime=10000 there')
  }
  if (own.tls?.server.mode === 'enforcing') {
    problems.push('the relay forwards plaintext, so tls.server.mode must not be enforcing here')
  }
  if (own.authenticationEnabled && own.access?.innerCredentials === undefined) {
    problems.push('innerClientAuthenticationCredentials must name a super user of the master')
  }
  return problems
}

function settingNotes({ settings: theirs, mode }: Master, own: MigrationSettings): string[] {
  const notes = SHOULD_EQUAL.filter((key) => key in theirs && theirs[key] !== String(own[key])).map(
    (key) => `${key} is ${theirs[key]} on the master and ${own[key]} here`,
  )
  if (mode === 'DLedger mode') {
    notes.push(
      'DLedger returns one message for each request, so the copy may take much longer than planned',
    )
  }
  if (theirs.enablePopBufferMerge === 'true') {
    notes.push('enablePopBufferMerge=true: the pops in its buffer are delivered again')
  }
  return notes
}

function checkTables(tables: OldTables, problems: string[], notes: string[]): void {
  for (const topic of Object.keys(tableOf(tables.topics.topicQueueMappingDetailMap))) {
    problems.push(`${topic} is a static topic: move its clients to an ordinary one, and delete it`)
  }
  for (const [topic, config] of Object.entries(tableOf(tables.topics.topicConfigTable))) {
    if (tableOf(tableOf(config).attributes)['cleanup.policy'] !== 'COMPACTION') continue
    problems.push(
      `${topic} is a compacted topic, and would lose what the commit log no longer has: copy its messages to an ordinary topic, and delete it`,
    )
  }
  for (const record of tables.records) {
    if (record.kind !== 'rights') continue
    for (const { subject, policies } of record.acls) {
      if (!policies.some(({ entries }) => entries.some(({ sourceIps }) => sourceIps))) continue
      problems.push(
        `the ACL of ${subject} has source addresses, but the master would see the relay's: remove them until the migration is complete`,
      )
    }
  }
  for (const group of Object.keys(tableOf(tables.groups.forbiddenTable))) {
    notes.push(`the topics forbidden to ${group} are not migrated: deny them in an ACL`)
  }
  for (const name of tables.leftOutModes) notes.push(`the POP mode of ${name} is not migrated`)
}

function spaceProblems(settings: MigrationSettings, logBytes: number): string[] {
  makeDirectory(settings.storePathCommitLog)
  const { bavail, bfree, blocks, bsize } = statfsSync(settings.storePathCommitLog)
  const usedBytes = (blocks - bfree) * bsize
  const limitBytes = ((usedBytes + bavail * bsize) * settings.diskSpaceCleanForciblyRatio) / 100
  const neededBytes = Math.ceil(SPACE_FACTOR * logBytes)
  if (usedBytes + neededBytes <= limitBytes) return []
  const mebibytes = (sizeBytes: number): number => Math.max(0, Math.ceil(sizeBytes / 2 ** 20))
  return [
    `the copy needs ${mebibytes(neededBytes)} MiB, but ${settings.storePathCommitLog} has ` +
      `${mebibytes(limitBytes - usedBytes)} MiB below diskSpaceCleanForciblyRatio: use a larger disk`,
  ]
}

async function ledgerProblems(master: Master, range: LogRange): Promise<string[]> {
  const { minPosition, maxPosition } = range
  if (maxPosition <= minPosition) return []
  const client = new DLedgerClient(ledgerPeerOf(master))
  try {
    const first = await client.get(await client.indexAt(minPosition, maxPosition))
    if (first?.position === minPosition) return []
    return [
      `the leader still has commit log files from before DLedger mode; let them expire, or ${OFFLINE}`,
    ]
  } catch (error) {
    return [`the leader's DLedger port cannot be read: ${messageOf(error)}`]
  } finally {
    client.close()
  }
}

/** For a position that no epoch has, the HA port sends heartbeats and no error. */
async function epochProblems(remote: Remote, master: string, range: LogRange): Promise<string[]> {
  const request = { code: RequestCode.GET_BROKER_EPOCH_CACHE }
  const { epochList } = tableIn(await bodyOf(remote, master, request))
  const { startOffset = 0 } = tableOf(Array.isArray(epochList) ? epochList[0] : undefined)
  if (Number(startOffset) <= range.minPosition) return []
  return [
    `the master still has messages from before controller mode; let them expire, or ${OFFLINE}`,
  ]
}

function haProblems({ haAddress }: Master): Promise<string[]> {
  const address = parseReportedAddress(haAddress)
  if (typeof address === 'string') return Promise.resolve([`the master's HA address ${address}`])
  return new Promise((resolve) => {
    const socket = connect({ ...address, timeout: CONNECT_TIMEOUT_MS })
    const end = (cause?: string): void => {
      socket.destroy()
      resolve(
        cause === undefined
          ? []
          : [
              `the master's HA port ${haAddress} is unreachable: ${cause}; check brokerIP2 and the firewall`,
            ],
      )
    }
    socket
      .on('connect', end)
      .on('timeout', () => end('timeout'))
      .on('error', (error) => end(error.message))
  })
}

async function clientsOf(
  remote: Remote,
  master: string,
  groups: readonly string[],
): Promise<Record<string, number>> {
  const languages = new Map<unknown, string>()
  const note = (list: unknown): void => {
    for (const client of Array.isArray(list) ? list.map(tableOf) : []) {
      languages.set(client.clientId, String(client.language))
    }
  }
  // Both are rejected if there is nobody, and the first is unknown before 4.9.4.
  const producers = await remote.request(master, { code: RequestCode.GET_ALL_PRODUCER_INFO })
  if (producers.code === 0) Object.values(tableOf(tableIn(producers.body).data)).forEach(note)
  for (const consumerGroup of groups.slice(0, MAX_LISTED_GROUPS)) {
    const request = { code: RequestCode.GET_CONSUMER_CONNECTION_LIST, ext: { consumerGroup } }
    const { code, body } = await remote.request(master, request)
    if (code === 0) note(tableIn(body).connectionSet)
  }
  const counts: Record<string, number> = {}
  for (const language of languages.values()) counts[language] = (counts[language] ?? 0) + 1
  return counts
}
