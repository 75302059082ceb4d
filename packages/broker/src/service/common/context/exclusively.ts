/** Lets sliced work on one topic take turns. Invariant: a turn ends with its work, or its term. */
import type { Needs } from './context.ts'
import { callback, type Steps } from './sliced-requests.ts'
import type { TermScope } from './term.ts'

/** By topic: those that wait while another has its turn. */
const waiting = new WeakMap<TermScope, Map<string, (() => void)[]>>()

/** `steps` begins when all earlier ones for this topic have ended. */
export function* exclusively<Result>(
  { role }: Needs<'role'>,
  topic: string,
  steps: Steps<Result>,
): Steps<Result> {
  const ofTerm = waiting.getOrInsertComputed(role.scope, () => new Map())
  const others = ofTerm.get(topic)
  if (others === undefined) ofTerm.set(topic, [])
  else yield* callback<void>((done) => others.push(done))
  try {
    return yield* steps
  } finally {
    const next = ofTerm.get(topic)?.shift()
    if (next === undefined) ofTerm.delete(topic)
    else next()
  }
}
