/** What a change would cost, for its dialog. The commands only count when they are asked to. */
import { change, type Options } from './cluster-client.ts'
import { t } from './language.ts'
import { whole } from './texts.ts'

interface Count {
  readonly group: string
  readonly messages: number
  readonly isUpperBound: boolean
}

interface Preview {
  readonly skipped?: readonly Count[]
  readonly uncounted?: readonly string[]
  readonly deadLetters?: number
}

const MAX_NAMED = 10

export async function losses(command: string, options: Options): Promise<string[]> {
  const {
    skipped = [],
    uncounted = [],
    deadLetters = 0,
  } = (await change(command, options)) as Preview
  const lines = skipped.slice(0, MAX_NAMED).map(({ group, messages, isUpperBound }) => {
    const values = { group, count: whole(messages) }
    return isUpperBound
      ? t('Unconsumed messages that {group} loses: up to {count}.', values)
      : t('Unconsumed messages that {group} loses: {count}.', values)
  })
  const others = skipped.length - lines.length
  if (others > 0)
    lines.push(t('Other consumer groups that lose messages: {count}.', { count: whole(others) }))
  if (deadLetters > 0) lines.push(t('Dead letters: {count}.', { count: whole(deadLetters) }))
  if (lines.length + uncounted.length > 0) return [...lines, ...uncounted]
  return [t('No consumer group is known to lose an unconsumed message now.')]
}
