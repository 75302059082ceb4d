/**
 * Every measurement that is published. What the README shows comes first, with both thread layouts,
 * so that a run which is ended early has it.
 */
import { brokerSessions } from './broker-sessions.ts'
import type { Effort } from './effort.ts'
import { featureSessions } from './feature-sessions.ts'
import type { Session } from './sessions.ts'

export function plan(effort: Effort): Session[] {
  return [...brokerSessions(effort), ...featureSessions(effort)]
}
