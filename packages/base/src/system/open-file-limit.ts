/** The open file limit of this process, which includes sockets. */
import { readFileSync } from 'node:fs'

/**
 * Infinity if there is no limit or the system does not report it. Node.js raises the soft limit to
 * the hard limit, so `ulimit -Hn` applies.
 */
export function openFileLimit(): number {
  try {
    const found = /^Max open files\s+(\d+)/m.exec(readFileSync('/proc/self/limits', 'utf8'))
    return found === null ? Number.POSITIVE_INFINITY : Number(found[1])
  } catch {
    return Number.POSITIVE_INFINITY
  }
}
