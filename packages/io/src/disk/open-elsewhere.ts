/**
 * Asks Linux whether a file is open or mapped anywhere else, in any process or container: only
 * otherwise does it grant a write lease. Invariant: no lease outlives the question.
 */
import { constants } from 'node:os'
import { errnoReader, systemFunction } from '@ringledger/base'

const F_SETSIG = 10
const F_SETLEASE = 1024
const F_WRLCK = 1
const F_UNLCK = 2

let system: ReturnType<typeof loadSystem> | undefined

function loadSystem() {
  const fcntl = systemFunction('fcntl', { arguments: ['i32', 'i32', 'i32'], return: 'i32' })
  return { fcntl, errno: errnoReader() }
}

/** Undefined if the system cannot tell, as for a file of another user. */
export function isOpenElsewhere(descriptor: number): boolean | undefined {
  system ??= loadSystem()
  const { fcntl, errno } = system
  // An open during the lease sends a signal. SIGIO would end the process, and SIGURG is ignored.
  if (fcntl === undefined || fcntl(descriptor, F_SETSIG, constants.signals.SIGURG) !== 0)
    return undefined
  if (fcntl(descriptor, F_SETLEASE, F_WRLCK) !== 0) {
    return errno?.() === constants.errno.EAGAIN ? true : undefined
  }
  fcntl(descriptor, F_SETLEASE, F_UNLCK)
  return false
}
