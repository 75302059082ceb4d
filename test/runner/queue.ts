/** Runs jobs side by side. Invariant: each job runs once, or is returned as not run. */

export interface Queue<Job> {
  /** In the order in which they should start. */
  readonly jobs: readonly Job[]
  readonly lanes: number
  /** Resolves when the job can start. Meanwhile later ones go first. */
  whenReady(job: Job): Promise<unknown> | undefined
  /** Asked before each start. */
  mayStart(): boolean
  run(job: Job): Promise<void>
}

/** Resolves with the jobs that did not run, when the others have ended. */
export async function runQueue<Job>(queue: Queue<Job>): Promise<Job[]> {
  const waiting = [...queue.jobs]
  const blocked = new Map<Job, Promise<unknown>>()
  for (const job of waiting) {
    const ready = queue.whenReady(job)?.then(() => blocked.delete(job))
    if (ready !== undefined) blocked.set(job, ready)
  }
  const lane = async (): Promise<void> => {
    while (waiting.length > 0 && queue.mayStart()) {
      const at = waiting.findIndex((job) => !blocked.has(job))
      if (at < 0) await Promise.race(blocked.values())
      else await queue.run(waiting.splice(at, 1)[0] as Job)
    }
  }
  // Lets the jobs that are ready already leave `blocked`.
  await new Promise(setImmediate)
  await Promise.all(Array.from({ length: queue.lanes }, lane))
  return waiting
}
