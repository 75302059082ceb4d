/**
 * The defects and limits of clients that the broker makes up for. New workarounds belong in this
 * table. Pulls, drains and the name server test for Java or Go themselves,
 * and the relay needs `takesFailureForSuccess` of the protocol package.
 */

import { RocketMqVersion } from '@ringledger/protocol'

interface Clients {
  /** As the clients report them: in a remoting header, or in gRPC's `x-mq-language`. */
  readonly languages: readonly string[]
  /**
   * The last release that is known to have the defect, for gRPC clients. Without it, all releases
   * get the workaround, which must then be harmless to one that has been fixed.
   */
  readonly lastVersion?: string
}

/** `rocketmq-client-nodejs` calls itself HTTP, because Apache's brokers once had no other name. */
const NODE_JS = ['HTTP']
const GO = ['GO']

export type Workaround =
  | 'repeatSettings'
  | 'translateRetryPolicy'
  | 'scaleRetryPolicy'
  | 'joinAddresses'
  | 'lowerBodyLimit'
  | 'tolerateSilence'
  | 'liftPrefetchLimit'
  | 'distinctKeysPerBatch'
  | 'avoidNotFound'
  | 'batchAcks'
  | 'redirectPulls'

const WORKAROUNDS: Readonly<Record<Workaround, Clients>> = {
  /** gRPC: `startup()` waits forever if the settings arrive before its last route. */
  repeatSettings: { languages: NODE_JS },
  /** gRPC: it follows only exponential retry policies. */
  translateRetryPolicy: { languages: NODE_JS },
  /** gRPC: it takes the seconds of a retry policy for milliseconds. A fixed one would wait hours. */
  scaleRetryPolicy: { languages: NODE_JS, lastVersion: '1.0.8' },
  /** gRPC: it joins the addresses of a route with commas, and resolves the result as one name. */
  joinAddresses: { languages: NODE_JS },
  /** gRPC: it cannot receive a body that is as large as its response size limit. */
  lowerBodyLimit: { languages: NODE_JS },
  /** gRPC: it cannot respond to a PING while a listener blocks its only thread. */
  tolerateSilence: { languages: [...NODE_JS, 'NODE_JS'] },
  /** gRPC: the push consumer has no thread pool, and starts every message that it gets. */
  liftPrefetchLimit: { languages: [...NODE_JS, 'NODE_JS'] },
  /** gRPC: the push consumer continues with its ordered batch while it retries a failed message. */
  distinctKeysPerBatch: { languages: GO },
  /**
   * gRPC: the push consumer treats a poll that ends with MESSAGE_NOT_FOUND as unfinished, and waits
   * 23 s for it at shutdown. Any other code works.
   */
  avoidNotFound: { languages: GO },
  /** gRPC: the push consumer acknowledges each message singly, and no thread awaits the response. */
  batchAcks: { languages: ['JAVA'] },
  /** Remoting: 1.x repeats a failed pull without a pause, in which its connection could be reset. */
  redirectPulls: { languages: ['CPP'] },
}

/** A remoting command, or the header fields of a gRPC call. */
export interface ReportedClient {
  readonly language?: string | undefined
  readonly clientVersion?: string | undefined
}

export function needsWorkaround(client: ReportedClient, workaround: Workaround): boolean {
  const { languages, lastVersion } = WORKAROUNDS[workaround]
  if (!languages.includes(client.language ?? '')) return false
  return lastVersion === undefined || rankOf(client.clientVersion) <= rankOf(lastVersion)
}

/** Remoting: it sends a heartbeat on each new connection. The others wait for up to 30 s. */
export function announcesItself(client: { language: string; version: number }): boolean {
  return client.language === 'JAVA' && client.version >= RocketMqVersion.V5_2_0
}

/**
 * Remoting: its name for operators, and whether a consumer may wait 30 s for the long polls that a
 * reset has cut off. Undefined for a client whose failover is not known to depend on its routes.
 */
export function failoverHabitsOf(client: {
  language: string
  version: number
}): { name: string; missesResets: boolean } | undefined {
  if (client.language === 'GO') return { name: 'Go', missesResets: true }
  if (client.language === 'CPP') return { name: 'C++', missesResets: true }
  if (client.language !== 'JAVA') return undefined
  const isOld = client.version < RocketMqVersion.V5_0_0
  return { name: isOld ? 'Java 4' : 'Java 5', missesResets: isOld }
}

/** NaN for a text that is no version, so such a client counts as correct. */
function rankOf(version = ''): number {
  const [, major, minor, patch] = /^v?(\d{1,4})\.(\d{1,4})\.(\d{1,4})(?!\d)/.exec(version) ?? []
  return (Number(major) * 1e4 + Number(minor)) * 1e4 + Number(patch)
}
