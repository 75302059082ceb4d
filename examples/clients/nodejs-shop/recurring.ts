/**
 * A job that runs once per occurrence, however many processes start it. Each start and each run
 * schedules the next occurrence, and the topic drops all but the first of these equal messages.
 */
import type { Consumer, Topic } from 'ringledger/messaging'

/** The topic needs `deduplicate`, and serves one job. `next` could be that of a cron library. */
export async function recurring(
  topic: Topic<string>,
  group: string,
  next: (after: Date) => Date,
  job: (occurrence: Date) => unknown,
): Promise<Consumer> {
  const scheduleAfter = (time: Date) => {
    const deliverAt = next(time)
    return topic.send(deliverAt.toISOString(), { id: deliverAt.toISOString(), deliverAt })
  }
  await scheduleAfter(new Date())
  return topic.consume({ group, concurrency: 1, prefetch: 0 }, async ({ value }) => {
    // First, so that a job that fails does not end the series.
    await scheduleAfter(new Date(value))
    await job(new Date(value))
  })
}
