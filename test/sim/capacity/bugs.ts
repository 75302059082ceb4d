/** Former defects, each as the reverse of its fix, with the limit whose test must find it. */
import type { SourceEdit } from '../../support/planted-bugs.ts'

interface Bug extends SourceEdit {
  readonly limit: string
  readonly symptom: RegExp
}

const IMPORT = "import { LIMITS } from '@ringledger/base/internal'"

export const BUGS: Readonly<Record<string, Bug>> = {
  'limit-at-load': {
    limit: 'users',
    symptom: /too many rows/,
    file: 'packages/store/src/state/access-tables.ts',
    find: '  return known.find(isText) ?? (known as Row[])\n}',
    replace: `  return known.length > LIMITS.users.capacity ? 'too many rows' : known\n}\n${IMPORT}`,
  },
  'rows-in-flight-not-counted': {
    limit: 'users',
    symptom: /requests have passed the limit/,
    file: 'packages/broker/src/service/create-context.ts',
    find: 'store.state.check(record, latest)',
    replace: 'store.state.check(record)',
  },
  'offsets-in-flight-not-counted': {
    limit: 'consumerOffsets',
    symptom: /requests have passed the limit/,
    file: 'packages/broker/src/service/consuming/groups/offsets.ts',
    find: ' + this.#unstored.size + this.#addedByResets',
    replace: '',
  },
  'limit-at-lock-replay': {
    limit: 'queueLocks',
    symptom: /after a restart/,
    file: 'packages/broker/src/service/consuming/groups/locks.ts',
    find: 'locks.set(keyOf(queue), { queue, ...grant })',
    replace: 'if (this.#count < MAX_LOCKS) locks.set(keyOf(queue), { queue, ...grant })',
  },
}
