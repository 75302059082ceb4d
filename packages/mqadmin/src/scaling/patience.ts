/** Repeats a check while its failure may pass, as during a start or an election. */
import { setTimeout as pause } from 'node:timers/promises'
import type { AdminError } from '../client/errors.ts'
import { factOf } from '../client/fact.ts'
import type { TextSink } from '../client/view.ts'
import { reporter } from './progress.ts'

/** Longer than an election and a reconnection take. */
export const PATIENCE_MS = 20_000

export interface Patience {
  readonly limitMs: number
  readonly pauseMs: number
  /** False: waiting would not help. */
  mayPass(error: AdminError): boolean
}

const FOR_ELECTIONS: Patience = { limitMs: PATIENCE_MS, pauseMs: 500, mayPass: () => true }

/** @throws AdminError of the last attempt, or at once if access is denied */
export async function retryCheck<Result>(
  check: () => Promise<Result>,
  progress: TextSink | undefined,
  { limitMs, pauseMs, mayPass }: Patience = FOR_ELECTIONS,
): Promise<Result> {
  const showWait = reporter(progress)
  const deadlineMs = performance.now() + limitMs
  try {
    for (; ; await pause(pauseMs)) {
      const fact = await factOf(check())
      if (fact.kind === 'answered') return fact.value
      if (performance.now() > deadlineMs || !mayPass(fact.error)) throw fact.error
      showWait(`waiting: ${fact.error.message}`)
    }
  } finally {
    showWait('')
  }
}
