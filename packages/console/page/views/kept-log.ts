/** The finding of `doctor` about unfinished messages that keep the log, in the page's language. */

import type { ComponentChild } from 'preact'
import { html } from '../html.ts'
import { type Text, t } from '../language.ts'
import { duration, size } from '../texts.ts'

export interface KeptLog {
  readonly broker?: string
  readonly cause?: string
  readonly group?: string
  readonly topic?: string
  readonly kept?: {
    readonly keptBytes: number
    readonly command: string
    readonly diskFullInMs?: number
  }
}

const PROBLEMS: Readonly<Record<string, Text>> = {
  consumerGroup:
    '{broker} keeps {size} of expired log for messages of {topic} that {group} has not consumed.',
  deadLetters: '{broker} keeps {size} of expired log for pending dead letters of {group}.',
  abandonedTransactions: '{broker} keeps {size} of expired log for abandoned transactions.',
  openTransactions: '{broker} keeps {size} of expired log for open transactions.',
}

/** Undefined for any other finding. */
export function keptLog({
  broker = '',
  cause = '',
  group = '',
  topic = '',
  kept,
}: KeptLog): ComponentChild {
  const problem = PROBLEMS[cause]
  if (kept === undefined || problem === undefined) return undefined
  const { keptBytes, command, diskFullInMs } = kept
  const text = t(problem, { broker, group, topic, size: size(keptBytes) })
  const link =
    group !== '' &&
    html`<a href=${`#/groups/${encodeURIComponent(group)}`}>${t('Show the consumer group')}</a><br />`
  const remedy =
    command === ''
      ? group === '' && t('Start their producers, which end them.')
      : html`${t('To give the messages up, and release the log:')} <code>${command}</code>`
  return html`<b>${text} ${outlook(diskFullInMs)}</b><br />${link}${remedy}`
}

function outlook(diskFullInMs: number | undefined): string {
  if (diskFullInMs === undefined) return t('The log does not grow at present.')
  if (diskFullInMs === 0) return t('Its disk is full.')
  return t('Its disk is full in about {time}, and then sends to all topics are rejected.', {
    time: duration(diskFullInMs),
  })
}
