/** The notation in which scripts are drawn: `{a|b}` is one of its parts, and `$X` a name. */
import { type Random, randomBetween } from '@ringledger/base'

export function one<Value>(random: Random, values: readonly Value[]): Value {
  return values[randomBetween(random, 0, values.length)] as Value
}

export function expand(random: Random, template: string, names: Record<string, string>): string {
  let text = template.replace(/\$([A-Z])/g, (_, name) => names[name] as string)
  while (text.includes('{')) {
    text = text.replace(/\{([^{}]*)\}/, (_, parts) => one(random, parts.split('|')))
  }
  return text.replace(/ +/g, ' ').trim()
}
