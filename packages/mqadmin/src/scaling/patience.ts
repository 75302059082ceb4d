/** Repeats a check while the cluster may only be starting, or electing a leader. */
import { setTimeout as pause } from 'node:timers/promises'
import { factOf } from '../client/fact.ts'
import type { TextSink } from '../client/view.ts'
import { reporter } from './progress.ts'

/** Longer than an election and a reconnection take. */
export const PATIENCE_MS = 20_000
const PAUSE_MS = 500

/** @throws AdminError of the last attempt, or at once if access is denied */
export async function retryCheck<Result>(
  check: () => Promise<Result>,
  progress: TextSink | undefined,
): Promise<Result> {
  const showWait = reporter(progress)
  const deadlineMs = performance.now() + PATIENCE_MS
  try {
    for (; ; await pause(PAUSE_MS)) {
      const fact = await factOf(check())
      if (fact.kind === 'answered') return fact.value
      if (performance.now() > deadlineMs) throw fact.error
      showWait(`waiting: ${fact.error.message}`)
    }
  } finally {
    showWait('')
  }
}
