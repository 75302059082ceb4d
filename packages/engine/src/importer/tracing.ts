/**
 * `node:diagnostics_channel` channels for monitoring without changes to the application. They cost
 * nothing without subscribers.
 */
import {
  type Channel,
  channel,
  type TracingChannel,
  tracingChannel,
} from 'node:diagnostics_channel'
import type { LogPoint, RoleEvent } from '../shared/ledger.ts'

/** Which ledger of the process a message is about. */
export interface LedgerTrace {
  readonly group: string
  readonly selfId: string
}

/** The context of `tracing:ringledger:append:*`, from the call to its result or error. */
export interface AppendTrace extends LedgerTrace {
  readonly entries: number
  /** Of all bodies together. */
  readonly sizeBytes: number
}

/** On `ringledger:commit`: reads now see the log up to `end`. */
export interface CommitTrace extends LedgerTrace {
  readonly end: LogPoint
}

/** On `ringledger:role`. */
export interface RoleTrace extends LedgerTrace, RoleEvent {}

export const appendChannel: TracingChannel<object, AppendTrace> = tracingChannel<
  object,
  AppendTrace
>('ringledger:append')
export const commitChannel: Channel = channel('ringledger:commit')
export const roleChannel: Channel = channel('ringledger:role')
