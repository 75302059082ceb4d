/**
 * deadLetterList, resendDeadLetters and discardDeadLetters: the pending dead letters of a consumer
 * group, selected by a filter. An interrupted command can be run again.
 */

import { pushAll, shellWord } from '@ringledger/base'
import type { LetterRange } from '@ringledger/protocol'
import { IncompleteChangeError } from '../../client/change.ts'
import { type AdminCommand, count, type OptionSpec, oneOf } from '../../client/command.ts'
import { AdminError, ExitCode, isTemporary } from '../../client/errors.ts'
import { amount, numberText } from '../../client/text.ts'
import { formatTime, parseEndTime, parseTime } from '../../client/time.ts'
import { columns, type Section, type TextSink, type View } from '../../client/view.ts'
import {
  type DeadLetter,
  DeadLetterQueue,
  type LetterFilter,
  matches,
  parseRanges,
  rangesText,
} from '../../queries/dead-letter-queue.ts'

interface Options extends LetterFilter {
  readonly group: string
  readonly ranges?: readonly LetterRange[]
  readonly examine?: number
}

const SHOWN_LETTERS = 50
const SHOWN_BODY_CHARACTERS = 200
const PROGRESS_INTERVAL_MS = 2_000

const SELECTION: readonly OptionSpec[] = [
  { flags: '-g, --group <group>', description: 'consumer group name', required: true },
  { flags: '-t, --topic <topic>', description: 'only messages that were sent to this topic' },
  { flags: '--tag <tag>', description: 'only messages with this tag' },
  { flags: '-k, --key <key>', description: 'only messages with this key' },
  { flags: '-i, --msgId <id>', description: 'only the message with this id' },
  { flags: '--contains <text>', description: 'only messages whose body contains this text' },
  { flags: '--ignoreCase', description: 'for the topic, the tag, the key and the text' },
  {
    flags: '-b, --beginTimestamp <time>',
    description: 'only messages that became dead letters at or after this time',
    parse: parseTime,
  },
  {
    flags: '-e, --endTimestamp <time>',
    description: 'only messages that became dead letters at or before this time',
    parse: parseEndTime,
  },
  {
    flags: '--ranges <ranges>',
    description:
      'only these offsets, as broker:queue:from-to; for example `rest` of an earlier run',
    parse: parseRanges,
  },
  {
    flags: '--examine <count>',
    description: 'stop after about this many dead letters, whether they match or not',
    parse: count(1),
  },
]

export const CONSUME_MODE: OptionSpec = {
  flags: '-m, --consumeMode <mode>',
  description: 'PULL for remoting push consumers, POP for gRPC consumers (default: detected)',
  parse: oneOf('PULL', 'POP'),
}

const YES: OptionSpec = {
  flags: '-y, --yes',
  description: 'confirm; without it, the matching dead letters are only counted',
}

export const deadLetterList: AdminCommand<Options & { readonly limit?: number }> = {
  name: 'deadLetterList',
  summary: 'List the dead letters of a consumer group that were neither resent nor discarded.',
  options: [
    ...SELECTION,
    {
      flags: '--limit <count>',
      description: `show at most this many (default: ${SHOWN_LETTERS})`,
      parse: count(1),
    },
  ],
  example: 'deadLetterList -g my_group -t TopicTest',
  async run(admin, options) {
    const { group, limit = SHOWN_LETTERS, examine = Number.POSITIVE_INFINITY } = options
    const queue = new DeadLetterQueue(admin, group)
    const { count: pending, unreachable, ranges } = await queue.pending()
    const found: DeadLetter[] = []
    let rest: readonly LetterRange[] = []
    let examined = 0
    for await (const batch of queue.batches(options.ranges ?? ranges)) {
      const matching = batch.letters.filter((letter) => matches(letter, options))
      const unshown = matching.splice(limit - found.length)
      pushAll(found, matching.map(shortened))
      rest = [...spanOf(unshown), ...batch.rest]
      examined += batch.letters.length
      if (found.length >= limit || examined >= examine) break
    }
    const more = rest.length === 0 ? '' : `; continue with: --ranges ${shellWord(rangesText(rest))}`
    const text = `${group} has ${amount(pending, 'dead letter', 'dead letters')}${more}`
    const texts = { ranges: rangesText(ranges), rest: rangesText(rest) }
    return {
      json: { group, pending, letters: found, ...texts, unreachable, resending: queue.resending },
      sections: [letterTable(found), { kind: 'text', text }, ...downNote(unreachable)],
    }
  },
}

function shortened({ body, bodyBase64: _, ...letter }: DeadLetter): DeadLetter {
  return { ...letter, body: body?.slice(0, SHOWN_BODY_CHARACTERS), bodyBase64: undefined }
}

function spanOf(letters: readonly DeadLetter[]): LetterRange[] {
  const [first, last] = [letters[0], letters.at(-1)]
  if (first === undefined || last === undefined) return []
  const { broker, queueId, queueOffset: from } = first
  return [{ broker, queueId, from, to: last.queueOffset + 1 }]
}

function letterTable(letters: readonly DeadLetter[]): Section {
  const hasReasons = letters.some(({ reason }) => reason !== undefined)
  const titles = ['Message ID', 'Topic', 'Tags', 'Keys', 'Dead since', 'Broker', 'Body']
  return {
    kind: 'table',
    columns: columns(...titles, ...(hasReasons ? ['Reason'] : [])),
    rows: letters.map((letter) => [
      letter.messageId,
      letter.originTopic,
      letter.tags,
      letter.keys,
      formatTime(letter.storeTimestamp),
      letter.broker,
      letter.body?.replace(/\s+/g, ' ').slice(0, 60) ?? `(${letter.bodyBytes} bytes)`,
      ...(hasReasons ? [letter.reason?.slice(0, 100)] : []),
    ]),
    empty: 'no dead letter matches',
  }
}

export function downNote(brokers: readonly string[]): Section[] {
  if (brokers.length === 0) return []
  return [{ kind: 'text', text: `not included, because it is down: ${brokers.join(', ')}` }]
}

type ChangeOptions = Options & { readonly yes?: boolean; readonly consumeMode?: string }

export const resendDeadLetters: AdminCommand<ChangeOptions> = {
  name: 'resendDeadLetters',
  summary: 'Resend dead letters to their consumer group only, and remove them from its queue.',
  options: [...SELECTION, CONSUME_MODE, YES],
  example: 'resendDeadLetters -g my_group -t TopicTest --yes',
  run(admin, options, progress) {
    const queue = new DeadLetterQueue(admin, options.group)
    const act = (letters: DeadLetter[]): Promise<number> =>
      queue.resend(letters, options.consumeMode)
    const check = (): string[] => queue.checkResend()
    return changeAll(queue, options, { done: 'resent', act, check }, progress)
  },
}

export const discardDeadLetters: AdminCommand<ChangeOptions> = {
  name: 'discardDeadLetters',
  summary: 'Remove dead letters from their queue without delivering them.',
  options: [...SELECTION, YES],
  example: 'discardDeadLetters -g my_group -e 2026-01-31#00:00:00:000 --yes',
  run(admin, options, progress) {
    const queue = new DeadLetterQueue(admin, options.group)
    const act = (letters: DeadLetter[]): Promise<number> => queue.discard(letters)
    return changeAll(queue, options, { done: 'discarded', act }, progress)
  },
}

interface Action {
  /** The past participle. */
  readonly done: string
  /** Returns warnings. @throws AdminError */
  check?(): string[]
  /** Returns how many of them were still pending. */
  act(letters: DeadLetter[]): Promise<number>
}

async function changeAll(
  queue: DeadLetterQueue,
  options: ChangeOptions,
  { done, act, check }: Action,
  progress: TextSink | undefined,
): Promise<View> {
  const { group, yes = false, examine = Number.POSITIVE_INFINITY } = options
  const { count: pending, unreachable, ranges } = await queue.pending()
  const warnings = (pending > 0 && check?.()) || []
  for (const warning of warnings) progress?.write(`warning: ${warning}\n`)
  let rest: readonly LetterRange[] = []
  let [examined, matched, alreadyHandled, shownAtMs] = [0, 0, 0, performance.now()]
  try {
    for await (const batch of queue.batches(options.ranges ?? ranges)) {
      const matching = batch.letters.filter((letter) => matches(letter, options))
      if (yes) alreadyHandled += matching.length - (await act(matching))
      rest = batch.rest
      examined += batch.letters.length
      matched += matching.length
      if (examined >= examine) break
      if (performance.now() - shownAtMs < PROGRESS_INTERVAL_MS) continue
      shownAtMs = performance.now()
      const status = `examined ${numberText(examined)} of ${numberText(pending)}`
      progress?.write(`${status}, ${yes ? done : 'found'} ${numberText(matched)}\n`)
    }
  } catch (error) {
    if (!(error instanceof AdminError) || !yes || (matched === 0 && !isTemporary(error)))
      throw error
    throw new IncompleteChangeError({
      done: [`${numberText(matched)} were ${done}; no dead letter is lost`],
      left: [],
      causes: [error],
    })
  }
  const share = `${numberText(matched)} of ${amount(pending, 'dead letter', 'dead letters')}`
  const text = yes
    ? `${done} ${share} of ${group}`
    : `${share} of ${group} would be ${done}; confirm with --yes`
  const doubt =
    `${numberText(alreadyHandled)} of them had left the queue already: an attempt before a ` +
    'failover, another command or retention removed them'
  const notes: Section[] = alreadyHandled === 0 ? [] : [{ kind: 'text', text: doubt }]
  const counts = { pending, examined, matched, alreadyHandled }
  const isComplete = (yes || matched === 0) && unreachable.length === 0
  return {
    json: {
      group,
      ...counts,
      changed: yes,
      rest: rangesText(rest),
      unreachable,
      ...(warnings.length > 0 && { warnings }),
    },
    sections: [{ kind: 'text', text }, ...notes, ...downNote(unreachable)],
    exitCode: isComplete ? ExitCode.OK : ExitCode.FAILURE,
  }
}
