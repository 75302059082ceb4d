/**
 * All planted bugs. Invariant: no set imports product code, because a file that is loaded already
 * cannot get a bug.
 */

import type { Bug, Oracle } from './bug.ts'
import { ACCESS } from './sets/access.ts'
import { AGED } from './sets/aged.ts'
import { BACKUP } from './sets/backup.ts'
import { CALM } from './sets/calm.ts'
import { CAPACITY } from './sets/capacity.ts'
import { CLUSTER } from './sets/cluster.ts'
import { CORE } from './sets/core.ts'
import { DEFAULTS } from './sets/defaults.ts'
import { DEPLOYMENTS } from './sets/deployments.ts'
import { DERIVED } from './sets/derived.ts'
import { DRAIN } from './sets/drain.ts'
import { GRAY } from './sets/gray.ts'
import { GROWTH } from './sets/growth.ts'
import { HISTORY } from './sets/history.ts'
import { HOLDS } from './sets/holds.ts'
import { KEPT } from './sets/kept.ts'
import { KEYS } from './sets/keys.ts'
import { LINEAR } from './sets/linear.ts'
import { LOG } from './sets/log.ts'
import { MEMORY } from './sets/memory.ts'
import { MESSAGING } from './sets/messaging.ts'
import { MODEL } from './sets/model.ts'
import { NAMES } from './sets/names.ts'
import { POPS } from './sets/pops.ts'
import { QUEUES } from './sets/queues.ts'
import { QUOTAS } from './sets/quotas.ts'
import { RARE } from './sets/rare.ts'
import { RELAY } from './sets/relay.ts'
import { SEARCH } from './sets/search.ts'
import { SESSIONS } from './sets/sessions.ts'
import { SHAPES } from './sets/shapes.ts'
import { SLOTS } from './sets/slots.ts'
import { STANDBY } from './sets/standby.ts'
import { UNSYNCED } from './sets/unsynced.ts'
import { VALUES } from './sets/values.ts'

export const BUGS: readonly Bug[] = [
  LOG,
  CORE,
  QUOTAS,
  MEMORY,
  SLOTS,
  POPS,
  HOLDS,
  KEPT,
  KEYS,
  NAMES,
  GRAY,
  AGED,
  STANDBY,
  UNSYNCED,
  CALM,
  BACKUP,
  HISTORY,
  CLUSTER,
  MODEL,
  DERIVED,
  SHAPES,
  DEPLOYMENTS,
  QUEUES,
  DEFAULTS,
  ACCESS,
  VALUES,
  CAPACITY,
  RARE,
  DRAIN,
  RELAY,
  SESSIONS,
  GROWTH,
  MESSAGING,
  SEARCH,
  LINEAR,
].flat()

export function bugsOf(oracle: Oracle): Bug[] {
  return BUGS.filter((bug) => bug.oracle === oracle)
}

/** Takes an id, or a name that only one bug of the oracle has. @throws Error */
export function bugNamed(name: string, oracle?: Oracle): Bug {
  const known = oracle === undefined ? BUGS : bugsOf(oracle)
  const matches = known.filter((bug) => bug.id === name || bug.name === name)
  if (matches.length === 1) return matches[0]!
  const ids = (matches.length === 0 ? known : matches).map(({ id }) => id)
  throw new Error(`"${name}" must be one of ${ids.join(', ')}`)
}

/** Each word is an oracle, a set, a bug, or the beginning of an edited path. @throws Error */
export function selectBugs(words: readonly string[]): Bug[] {
  const matches = ({ oracle, set, id, name, edits }: Bug, word: string): boolean =>
    [oracle, set, id, name].includes(word) ||
    (word.includes('/') && edits.some(([file]) => file.startsWith(word)))
  const unknown = words.find((word) => !BUGS.some((bug) => matches(bug, word)))
  if (unknown !== undefined) throw new Error(`no bug matches "${unknown}"; see --list`)
  return BUGS.filter((bug) => words.length === 0 || words.some((word) => matches(bug, word)))
}
