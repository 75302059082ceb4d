/**
 * `--mustBeNew` and `--mustExist`. The leaders decide, and all tools ask them in the same order, so
 * the first one settles a race. Older brokers and Apache's ignore the fields; what the tool has
 * read just before protects their settings, except in a race.
 */
import { EXISTED_FIELD, type RemotingCommand } from '@ringledger/protocol'
import type { OptionSpec } from './command.ts'
import { AlreadyExistsError, NotFoundError, UsageError } from './errors.ts'

export interface Precondition {
  readonly mustBeNew?: boolean | undefined
  readonly mustExist?: boolean | undefined
}

export const MUST_EXIST: OptionSpec = {
  flags: '--mustExist',
  description: 'only change it, on the broker groups that have it',
}
export const PRECONDITION_OPTIONS: readonly OptionSpec[] = [
  { flags: '--mustBeNew', description: 'only create it; fail if it already exists' },
  MUST_EXIST,
]

export interface Target<Settings> {
  readonly address: string
  /** Undefined if the broker group lacks the topic or consumer group. */
  readonly current: Settings | undefined
}

/**
 * The broker groups to change. `name`: such as "the topic orders". `isUnfinished`: whether one has
 * what an interrupted run of the same creation would have left. @throws AdminError, UsageError
 */
export async function targetsUnder<Settings>(
  { mustBeNew, mustExist }: Precondition,
  name: string,
  all: readonly Target<Settings>[],
  isUnfinished: (current: Settings, address: string) => boolean | Promise<boolean> = () => false,
): Promise<readonly Target<Settings>[]> {
  if (mustBeNew && mustExist) throw new UsageError('--mustBeNew excludes --mustExist')
  const having = all.filter(({ current }) => current !== undefined)
  if (mustExist && having.length === 0) throw new NotFoundError(`${name} no longer exists`)
  for (const { current, address } of mustBeNew ? having : []) {
    if (having.length === all.length || !(await isUnfinished(current!, address)))
      throw new AlreadyExistsError(name)
  }
  return mustExist ? having : all
}

export function preconditionFields({ mustBeNew, mustExist }: Precondition): Record<string, true> {
  return { ...(mustBeNew && { mustBeNew }), ...(mustExist && { mustExist }) }
}

/** Someone else may have created it with the same settings since the tool looked for it. */
export function requireCreated(name: string, responses: readonly RemotingCommand[]): void {
  if (responses.every(({ ext }) => ext[EXISTED_FIELD] === 'true'))
    throw new AlreadyExistsError(name)
}
