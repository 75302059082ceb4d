/**
 * The applications that keep sending and consuming while a test does something else: Load.java,
 * GrpcLoad.java and the loads of the Go driver. Message NUMBER of a sender has the body
 * `KIND NUMBER`, and each outcome is a line `EVENT KIND NUMBER AT_MS DETAIL`.
 */
import type { Credentials } from '@ringledger/protocol'

export interface Sender {
  /** Consumers reject the first delivery of the kinds `retried…`. */
  readonly kind: string
  readonly topic: string
  /**
   * Only `ordered`, which is keyed, repeats a failed send. `commit`, `rollback` and `check` are
   * transactions. gRPC has `sync` and `ordered`.
   */
  readonly mode?:
    | ('sync' | 'async' | 'oneway' | 'batch' | 'keyed' | 'ordered' | 'delayed' | 'timer')
    | ('commit' | 'rollback' | 'check')
  /** Senders of one producer group share a producer. */
  readonly group?: string
  readonly pauseMs: number
}

export interface Consumer {
  readonly group: string
  readonly topic: string
  /** `rejecting` makes dead letters. gRPC has `concurrent` and `simple`. */
  readonly mode?: 'concurrent' | 'orderly' | 'pop' | 'rejecting' | 'simple'
  /** Consumers of one instance share their connections and routes. */
  readonly instance?: string
  /** Delays its start, and that of all after it. */
  readonly afterMs?: number
}

export interface Load {
  readonly consumers: readonly Consumer[]
  readonly senders: readonly Sender[]
  /** Message NUMBER has the key NUMBER % keys. Default: each has its own. */
  readonly keys?: number
  /** By the names of the Java client's setters. */
  readonly settings?: Readonly<Record<string, string | number>>
  readonly user?: Credentials | undefined
}

export interface LoadEvent {
  readonly event: 'ack' | 'fail' | 'got'
  readonly kind: string
  readonly number: number
  readonly atMs: number
  /**
   * `ack`: the duration of the send in ms, and from Load.java the queue and the offset. `fail`: the
   * error. `got`: from Load.java, the store timestamp.
   */
  readonly detail: string
}

/** The arguments of the Java programs, after the address. */
export function loadWords({ consumers, senders, keys, settings = {}, user }: Load): string[] {
  return [
    ...Object.entries(settings).map((setting) => `set=${setting}`),
    ...(user === undefined ? [] : [`user=${user.accessKey},${user.secretKey}`]),
    ...(keys === undefined ? [] : [`keys=${keys}`]),
    ...consumers.map(({ group, topic, mode = 'concurrent', instance = '', afterMs = 0 }) => {
      return `consume=${[group, topic, mode, instance, afterMs]}`
    }),
    ...senders.map(({ kind, topic, mode = 'sync', group = 'Producers', pauseMs }) => {
      return `send=${[kind, topic, mode, group, pauseMs]}`
    }),
  ]
}

/** Undefined for the other output of a client. */
export function loadEventOf(line: string): LoadEvent | undefined {
  const found = /^(ack|fail|got) (\S+) (\d+) (\d+) ?(.*)/.exec(line)
  if (found === null) return undefined
  const [, event, kind = '', number, atMs, detail = ''] = found
  return {
    event: event as LoadEvent['event'],
    kind,
    number: Number(number),
    atMs: Number(atMs),
    detail,
  }
}
