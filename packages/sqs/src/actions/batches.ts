/** Batches, of which a single call is the simplest. Invariant: every entry gets its own outcome. */
import type { Cluster } from '../cluster/cluster.ts'
import { isError, quoted, SqsError } from '../wire/errors.ts'

/** The fields of a success, or the error. */
export type Outcome = object | SqsError

const ENTRY_ID = /^[\w-]{1,80}$/
/** These concern the request. SDKs repeat a request that has failed, but no entry. */
const OF_REQUEST = ['AccessDenied', 'QueueDoesNotExist', 'RequestThrottled', 'ServiceUnavailable']

/** @throws SqsError */
export function checkedEntries<Entry extends { readonly Id: string }>(
  entries: readonly Entry[] = [],
): readonly Entry[] {
  if (entries.length === 0) throw new SqsError('EmptyBatchRequest', 'the batch has no entry')
  const ids = new Set<string>()
  for (const { Id } of entries) {
    if (!ENTRY_ID.test(Id)) {
      const problem = `the Id ${quoted(Id)} must have 1 to 80 letters, digits, - or _`
      throw new SqsError('InvalidBatchEntryId', problem)
    }
    if (ids.has(Id)) throw new SqsError('BatchEntryIdsNotDistinct', `the Id ${Id} is repeated`)
    ids.add(Id)
  }
  return entries
}

/** For a `catch`. @throws what is not an SqsError */
export function asOutcome(error: unknown): SqsError {
  if (error instanceof SqsError) return error
  throw error
}

export function attempted<Result>(work: () => Result): Result | SqsError {
  try {
    return work()
  } catch (error) {
    return asOutcome(error)
  }
}

/** @throws SqsError */
export function onlyResult([outcome]: readonly Outcome[]): object {
  if (outcome instanceof SqsError) throw outcome
  return outcome as object
}

/** @throws SqsError if all entries have failed, and not by their own fault */
export function batchResult(
  entries: readonly { readonly Id: string }[],
  outcomes: readonly Outcome[],
): object {
  if (outcomes.every((one) => one instanceof SqsError && OF_REQUEST.includes(one.type))) {
    throw outcomes[0]
  }
  const [Successful, Failed]: [object[], object[]] = [[], []]
  for (const [at, { Id }] of entries.entries()) {
    const outcome = outcomes[at]
    if (outcome instanceof SqsError) {
      const SenderFault = outcome.fault === 'Sender' && outcome.type !== 'RequestThrottled'
      Failed.push({ Id, SenderFault, Code: outcome.queryCode, Message: outcome.message })
    } else Successful.push({ Id, ...outcome })
  }
  return { Successful, Failed: Failed.length > 0 ? Failed : undefined }
}

/** An entry on its way to a broker. */
export interface Job {
  outcome?: Outcome
}

/**
 * Gives each job its outcome. `call` returns those of its jobs, and is repeated for the ones that
 * found the brokers unavailable.
 */
export async function settle<One extends Job>(
  cluster: Cluster,
  jobs: readonly One[],
  call: (open: readonly One[]) => Promise<readonly Outcome[]>,
): Promise<void> {
  let open = jobs
  try {
    await cluster.hold(async () => {
      const outcomes = await call(open)
      for (const [at, job] of open.entries()) job.outcome = outcomes[at] as Outcome
      open = open.filter(({ outcome }) => isError(outcome, 'ServiceUnavailable'))
      if (open.length > 0) throw open[0]?.outcome
    })
  } catch (error) {
    for (const job of open) job.outcome = asOutcome(error)
  }
}

export function isJob<One>(prepared: One | SqsError): prepared is One {
  return !(prepared instanceof SqsError)
}

export function outcomesOf(prepared: readonly (Job | SqsError)[]): Outcome[] {
  return prepared.map((one) => (isJob(one) ? (one.outcome as Outcome) : one))
}
