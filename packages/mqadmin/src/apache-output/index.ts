/**
 * `MQADMIN_OUTPUT=apache`: the lines and columns of RocketMQ 5.5's mqadmin, for the scripts that
 * parse them. Invariant: only the output differs. Each text is made from the command's `--json`
 * document, so requests, errors and exit codes are those of the default output.
 */
import { UsageError } from '../client/errors.ts'
import type { TextSink } from '../client/view.ts'
import { brokerStatus, clusterList } from './brokers.ts'
import {
  brokerConsumeStats,
  consumerConnection,
  consumerProgress,
  deleteSubGroup,
  updateSubGroup,
} from './consumer-groups.ts'
import type { Format } from './format.ts'
import { deleteTopic, topicList, topicRoute, topicStatus, updateTopic } from './topics.ts'

const FORMATS: ReadonlyMap<string, Format> = new Map(
  Object.entries<Format>({
    clusterList,
    brokerStatus,
    topicList,
    topicStatus,
    topicRoute,
    updateTopic,
    deleteTopic,
    consumerProgress,
    consumerConnection,
    brokerConsumeStats,
    updateSubGroup,
    deleteSubGroup,
  }),
)

/** The commands that have Apache's output. */
export const APACHE_COMMANDS: readonly string[] = [...FORMATS.keys()]

/** @throws UsageError for an unknown value, which would leave a script without its lines */
export function wantsApacheOutput(
  environment: Readonly<Record<string, string | undefined>>,
): boolean {
  const value = environment.MQADMIN_OUTPUT || 'default'
  if (value === 'apache' || value === 'default') return value === 'apache'
  throw new UsageError(`MQADMIN_OUTPUT: '${value}' must be apache or default`)
}

/** Undefined if this command line has only the default output. */
export function apacheText(
  command: string,
  json: unknown,
  options: object,
  stderr: TextSink,
): string | undefined {
  // A preview must not claim a change.
  if ('dryRun' in options && options.dryRun === true) return undefined
  const warn = (text: string): unknown => stderr.write(`warning: ${text}\n`)
  return FORMATS.get(command)?.(json as never, options, warn)
}
