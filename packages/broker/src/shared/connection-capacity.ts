/** How many clients a broker accepts. They must leave enough file descriptors for the store. */
import { openFileLimit } from '@ringledger/base'
import { connectionsWithinFiles, MAX_CONNECTIONS } from '@ringledger/base/internal'

/** 256 consume queues, the files of log and key index, ports, other servers, and the threads. */
export const OWN_FILES = 384

let capacity: number | undefined

/** Like the listeners, it reads the open file limit once. */
export function connectionCapacity(): number {
  capacity ??= Math.min(MAX_CONNECTIONS, connectionsWithinFiles(openFileLimit(), OWN_FILES))
  return capacity
}
