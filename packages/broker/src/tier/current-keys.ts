/** Lets an operator replace the bucket's keys in the configuration file of a running broker. */
import { readFileSync } from 'node:fs'
import { parseProperties } from '@ringledger/base'
import type { NodeSettings } from '@ringledger/settings'
import type { AccessKeys } from '@ringledger/tier'

const KEYS = ['objectStoreAccessKey', 'objectStoreSecretKey'] as const

/** Undefined unless the file is readable, and is where the broker's keys come from. */
export function keysInFile({
  configFile,
  commandLineKeys,
}: Pick<NodeSettings, 'configFile' | 'commandLineKeys'>): AccessKeys | undefined {
  if (configFile === undefined || KEYS.some((key) => commandLineKeys.includes(key)))
    return undefined
  try {
    const { entries } = parseProperties(readFileSync(configFile))
    const [accessKey, secretKey] = KEYS.map(
      (key) => entries.findLast((one) => one.key === key)?.value,
    )
    return accessKey && secretKey ? { accessKey, secretKey } : undefined
  } catch {
    // The service's rejection names the keys, and a later one reads the file again.
    return undefined
  }
}
