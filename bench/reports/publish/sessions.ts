/**
 * Makes the measurements that are missing, within a time limit. A session is one start of one
 * system, alone on the machine. Invariant: a case is measured only after its own warm-up and those
 * of the earlier cases, also when a session is resumed. A problem costs only the measurements that
 * depend on it.
 */
import { UsageError } from '../../arguments.ts'
import type { MetricsSnapshot } from '../../scenarios/scenario.ts'
import type { Measurement } from './results.ts'

export interface Running {
  stop(): Promise<void>
}

export interface Case<System extends Running = Running> {
  readonly name: string
  /** Replaces the rounds of the run. */
  readonly rounds?: number
  /** All durations are estimates. This one is for one round. */
  readonly seconds: number
  readonly warmSeconds?: number
  warm?(system: System): Promise<unknown>
  measure(system: System): Promise<MetricsSnapshot>
}

export interface Session<System extends Running = Running> {
  readonly system: string
  /** An overloaded peer may fail a measurement, which is then published as failed. */
  readonly isPeer?: boolean
  readonly startSeconds: number
  readonly cases: readonly Case<System>[]
  start(): Promise<System>
}

export interface Slice {
  readonly rounds: number
  readonly limitSeconds: number
  /** Grows with each measurement. */
  readonly measurements: Measurement[]
  elapsedSeconds(): number
  /** On the disk of the measured systems. */
  freeBytes(): number
  beforeStart(session: Session): Promise<void>
  /** Makes a measurement. @throws Error when its result must not be recorded */
  guard<Result>(measure: () => Promise<Result>): Promise<Result>
  /** Runs any step. @throws Error when it hangs */
  watch<Result>(work: () => Promise<Result>, estimatedSeconds: number): Promise<Result>
  onMeasured(measurement: Measurement): void
  /** The measurements of `what` stay missing. */
  onProblem(what: string, error: unknown): void
}

/** A warm-up has no round. */
interface Step {
  readonly of: Case
  readonly round?: number
  readonly seconds: number
}

type Progress = Pick<Slice, 'rounds' | 'measurements'>

/** A session whose cases start and stop what they measure. */
export function selfStarting(system: string, cases: readonly Case[]): Session {
  return { system, startSeconds: 0, start: async () => ({ stop: async () => {} }), cases }
}

/** Leaves out the cases that lack a round. */
export function completeOf(sessions: readonly Session[], progress: Progress): Measurement[] {
  const steps = new Map(sessions.map((one) => [one.system, stepsOf(one, progress)]))
  return progress.measurements.filter(
    ({ system, name }) =>
      !steps.get(system)?.some(({ of, round }) => of.name === name && round !== undefined),
  )
}

/** Zero when all its measurements are there. */
export function remainingSeconds(session: Session, progress: Progress): number {
  const steps = stepsOf(session, progress)
  return steps.length === 0 ? 0 : session.startSeconds + secondsOf(steps)
}

/**
 * A session that does not fit waits for the next slice, because a second start would repeat its
 * warm-ups. Only the first session of a slice is begun regardless. One that has used half of the
 * free disk space starts again with an empty store, because a fast host would fill its disk.
 * So does one whose measurement has failed, without that case, because the system may be degraded.
 * @throws UsageError when the limit is too short for a single measurement
 */
export async function measureSlice(sessions: readonly Session[], slice: Slice): Promise<void> {
  let isFirst = true
  const pending = [...sessions]
  for (let session = pending.shift(); session !== undefined; session = pending.shift()) {
    const steps = stepsOf(session, slice)
    if (steps.length === 0) continue
    const leftSeconds = slice.limitSeconds - slice.elapsedSeconds()
    if (!isFirst && remainingSeconds(session, slice) > leftSeconds) continue
    const leastSeconds = session.startSeconds + secondsOf(upToFirstRound(steps))
    if (leastSeconds > leftSeconds) {
      throw new UsageError(
        `${session.system} needs --minutes ${Math.floor(leastSeconds / 60) + 1} or more`,
      )
    }
    isFirst = false
    const rest = await measureSession(session, steps, slice)
    if (rest !== undefined) pending.unshift(rest)
  }
}

/** Returns what needs a new start of the system. */
async function measureSession(
  session: Session,
  steps: readonly Step[],
  slice: Slice,
): Promise<Session | undefined> {
  const report = (error: unknown): undefined => void slice.onProblem(session.system, error)
  const system = await slice
    .beforeStart(session)
    .then(() => slice.watch(() => session.start(), session.startSeconds))
    .catch(report)
  if (system === undefined) return undefined
  try {
    return await measureSteps(session, system, steps, slice)
  } finally {
    await slice.watch(() => system.stop(), 0).catch(report)
  }
}

async function measureSteps(
  session: Session,
  system: Running,
  steps: readonly Step[],
  slice: Slice,
): Promise<Session | undefined> {
  const leastFreeBytes = slice.freeBytes() / 2
  let hasMeasured = false
  for (const [at, step] of steps.entries()) {
    const neededSeconds = secondsOf(upToFirstRound(steps.slice(at)))
    if (hasMeasured && slice.elapsedSeconds() + neededSeconds > slice.limitSeconds) break
    if (hasMeasured && slice.freeBytes() < leastFreeBytes) return session
    let measurement: Measurement | undefined
    try {
      measurement = await run(session, system, step, slice)
    } catch (error) {
      // The later cases count on this warm-up too.
      if (step.round === undefined) return void slice.onProblem(session.system, error)
      slice.onProblem(`${session.system}, ${step.of.name}`, error)
      const cases = session.cases.map((one) => (one === step.of ? { ...one, rounds: 0 } : one))
      return { ...session, cases }
    }
    if (measurement === undefined) continue
    slice.measurements.push(measurement)
    slice.onMeasured(measurement)
    hasMeasured = true
  }
  return undefined
}

/** A warm-up has no result. */
async function run(
  { system: label, isPeer }: Session,
  system: Running,
  { of, round, seconds }: Step,
  slice: Slice,
): Promise<Measurement | undefined> {
  const asResult = (error: unknown): { error: string } => {
    if (!isPeer) throw error
    return { error: String(error) }
  }
  if (round === undefined) {
    // A JVM that has just started may reject the load that warms it up.
    await slice.watch(async () => await of.warm?.(system).catch(asResult), seconds)
    return undefined
  }
  const measure = () => of.measure(system).then((figures) => ({ figures }), asResult)
  const result = await slice.guard(() => slice.watch(measure, seconds))
  return { system: label, name: of.name, round, ...result }
}

function stepsOf({ system, cases }: Session, { rounds, measurements }: Progress): Step[] {
  const steps = cases.flatMap((of): Step[] => {
    const done = measurements.filter((one) => one.system === system && one.name === of.name)
    const missing = Array.from({ length: of.rounds ?? rounds }, (_, at) => at + 1)
      .filter((round) => !done.some((one) => one.round === round))
      .map((round) => ({ of, round, seconds: of.seconds }))
    return [{ of, seconds: of.warmSeconds ?? 0 }, ...missing]
  })
  return steps.slice(0, steps.findLastIndex(({ round }) => round !== undefined) + 1)
}

function upToFirstRound(steps: readonly Step[]): readonly Step[] {
  return steps.slice(0, steps.findIndex(({ round }) => round !== undefined) + 1)
}

function secondsOf(steps: readonly Step[]): number {
  return steps.reduce((sum, { seconds }) => sum + seconds, 0)
}
