/**
 * A sample is an archive with a store that a release wrote, its bucket and a manifest. Samples are
 * never recorded again, so the manifest holds everything that is expected of its store.
 */
import { join } from 'node:path'
import { RequestCode } from '@ringledger/protocol'
import { type BrokerContent, ContentReader } from '../broker-content.ts'
import { Session } from './session.ts'

export const SAMPLES = join(import.meta.dirname, 'testdata')
export const ADMIN = { accessKey: 'admin', secretKey: 'admin-secret' }
/** A stored user who may send to `Orders`, and nowhere else. */
export const SHOP = { accessKey: 'shop', secretKey: 'shop-secret' }
export const HOUR_MS = 3_600_000
/** Whatever is pending in a sample is due one hour or two hours after the recording. */
export const OPENED_AFTER_MS = 1.5 * HOUR_MS

export interface Manifest {
  readonly recordedAtMs: number
  /** For broker.conf. */
  readonly settings: Record<string, string>
  /** What the release itself served at the end. */
  readonly served: Served
  readonly expected: Expected
}

export interface Served {
  readonly content: BrokerContent
  readonly tables: Record<string, object>
}

/** What must happen once the store is opened. All values are bodies. */
export interface Expected {
  /** By topic, the messages that become due or are committed after a check-back. */
  readonly arrivals: Record<string, string[]>
  readonly openTransactions: string[]
  readonly pops: { fields: Record<string, string>; bodies: string[] }[]
  readonly pulls: { group: string; topic: string; bodies: string[] }[]
}

export function bucketSettings(directory: string): Record<string, string> {
  return { objectStoreEndpoint: `file://${directory}`, objectStoreBucket: 'bucket' }
}

export async function servedAt(address: string, hasUsers: boolean): Promise<Served> {
  using session = await Session.open(address, ADMIN)
  const byField = async (code: number, field: string) => {
    return Object.fromEntries((await session.get(code)).map((row) => [row[field], row]))
  }
  const tables = {
    topics: (await session.get(RequestCode.GET_ALL_TOPIC_CONFIG)).topicConfigTable,
    groups: (await session.get(RequestCode.GET_ALL_SUBSCRIPTIONGROUP_CONFIG))
      .subscriptionGroupTable,
    offsets: (await session.get(RequestCode.GET_ALL_CONSUMER_OFFSET)).offsetTable,
    users: hasUsers ? await byField(RequestCode.AUTH_LIST_USER, 'username') : {},
    acls: hasUsers ? await byField(RequestCode.AUTH_LIST_ACL, 'subject') : {},
  }
  const content = await ContentReader.at(address, (reader) => reader.content(), ADMIN)
  return { content, tables: JSON.parse(JSON.stringify(tables)) }
}

export function formatManifest(manifest: Manifest): string {
  return JSON.stringify(manifest, (_, value) => (value instanceof Map ? [...value] : value))
}

export function parseManifest(text: string): Manifest {
  const isMap = (key: string): boolean => key === 'content' || key === 'properties'
  return JSON.parse(text, (key, value) => (isMap(key) ? new Map(value) : value))
}
