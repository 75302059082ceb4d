/** Constants and label formats that the metrics collectors share. */
import { versionName } from '@ringledger/protocol'

/** Table entries to process per turn of the broker thread. */
export const STEP_ITEMS = 250

/** The labels `storage_type` and `storage_medium`. */
export const STORAGE = ['local', 'disk'] as const

/** `v4_9_4` for 401, as RocketMQ writes it in this label. */
export function versionText(version: number): string {
  return versionName(version)?.toLowerCase() ?? 'v3'
}
