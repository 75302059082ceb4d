/**
 * The stored form of the roster: the remoting consumers that a leader knows
 * (docs/design/group-address.md#the-roster). It travels in an `offsets` record without entries.
 * Invariant: it changes no table.
 */
import { isCount, isObject } from './configs.ts'

/** Without `silentMs`, the consumer is connected to the leader. */
export type RosterClient = [clientId: string, silentMs?: number]
export type RosterFilter = [topic: string, type: string, expression: string, version: number]
/** It replaces the consumer group's earlier row. Without clients it deletes that. */
export type RosterRow = [
  group: string,
  messageModel: string,
  clients: RosterClient[],
  filters: RosterFilter[],
  /** All clients have connected to a replica's own address. */
  reachesReplicas?: boolean,
  /** All clients send a heartbeat on each new connection. */
  announcesItself?: boolean,
]

export interface RosterRows {
  /** Of the leader that wrote them. */
  term: number
  rows: RosterRow[]
}

/** Undefined for any other value: heartbeats replace the roster soon, so no replica halts for it. */
export function readRosterRows(value: unknown): RosterRows | undefined {
  if (!isObject(value)) return undefined
  const { term, rows } = value
  return isCount(term) && isListOf(rows, isRow) ? { term, rows } : undefined
}

function isListOf<Item>(value: unknown, isItem: (item: unknown) => item is Item): value is Item[] {
  return Array.isArray(value) && value.every(isItem)
}

function beginsWithTexts(value: unknown, count: number): value is unknown[] {
  if (!Array.isArray(value) || value.length < count) return false
  return value.slice(0, count).every((one) => typeof one === 'string')
}

function isRow(row: unknown): row is RosterRow {
  if (!beginsWithTexts(row, 2) || !row.slice(4, 6).every(isFlag)) return false
  return isListOf(row[2], isClient) && isListOf(row[3], isFilter)
}

function isFlag(value: unknown): boolean {
  return typeof (value ?? false) === 'boolean'
}

function isClient(client: unknown): client is RosterClient {
  return beginsWithTexts(client, 1) && (client.length === 1 || isCount(client[1]))
}

/** Go's versions are nanoseconds, and so no safe integers. */
function isFilter(filter: unknown): filter is RosterFilter {
  return beginsWithTexts(filter, 3) && Number.isFinite(filter[3])
}
