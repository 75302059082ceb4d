/**
 * RocketMQ 4's allowlist of addresses that need no signature: `10.1.2.3`, `10.1.*.*`,
 * `10.1.2.1-20`, `10.1.2.{3,4}`, the same patterns for IPv6, several separated by commas, or `*`
 * for all. Invariant: an unparsable address matches no pattern. Pure.
 */
import { isIPv4, isIPv6 } from 'node:net'

const V4 = { parts: 4, separator: '.', radix: 10, highest: 255 }
const V6 = { parts: 8, separator: ':', radix: 16, highest: 0xff_ff }
type Family = typeof V4

type Range = readonly [low: number, high: number]
/** For each part of the address the values that fit. */
type Pattern = readonly (readonly Range[])[]

const EVERYWHERE: ReadonlySet<string> = new Set(['*', '*.*.*.*', '*:*:*:*:*:*:*:*'])
/** Clients that connect and leave must not fill the memory. */
const MAX_REMEMBERED = 10_000

export class AddressAllowlist {
  readonly #isEverywhere: boolean
  readonly #patterns: readonly Pattern[]
  readonly #remembered = new Map<string, boolean>()

  /** Invalid patterns match no address. */
  constructor(texts: readonly string[]) {
    this.#isEverywhere = texts.some((text) => EVERYWHERE.has(text.trim()))
    this.#patterns = texts
      .flatMap(itemsOf)
      .map(patternOf)
      .filter((pattern) => pattern !== undefined)
  }

  has(address: string | undefined): boolean {
    if (this.#isEverywhere) return true
    if (address === undefined || this.#patterns.length === 0) return false
    const known = this.#remembered.get(address)
    if (known !== undefined) return known
    const numbers = numbersOf(address)
    const isIn = this.#patterns.some((pattern) => fits(pattern, numbers))
    if (this.#remembered.size >= MAX_REMEMBERED) this.#remembered.clear()
    this.#remembered.set(address, isIn)
    return isIn
  }
}

/** Why the text is not a valid address list; undefined if it is valid or empty. */
export function addressProblem(text: string): string | undefined {
  if (EVERYWHERE.has(text.trim())) return undefined
  const wrong = itemsOf(text).find((item) => patternOf(item) === undefined)
  if (wrong === undefined) return undefined
  return `"${wrong}" is not a valid address; use 10.1.2.3, 10.1.2.*, 10.1.2.1-20, 10.1.2.{3,4} or *`
}

/** Commas between braces belong to one address. */
function itemsOf(text: string): string[] {
  const items: string[] = []
  let end = text.length
  let isInBraces = false
  for (let at = end - 1; at >= -1; at--) {
    if (text[at] === '}' || text[at] === '{') isInBraces = text[at] === '}'
    if (at >= 0 && (isInBraces || text[at] !== ',')) continue
    items.push(text.slice(at + 1, end).trim())
    end = at
  }
  return items.reverse().filter((item) => item !== '')
}

function patternOf(item: string): Pattern | undefined {
  const family = item.includes(':') ? V6 : V4
  const parts = partsOf(item, family)
  if (parts === undefined) return undefined
  const ranges = parts.map((part) => rangesOf(part, family))
  return ranges.includes(undefined) ? undefined : (ranges as Pattern)
}

/** `::` stands for as many zeros as are missing. */
function partsOf(text: string, { parts, separator }: Family): string[] | undefined {
  const [head = '', tail, ...more] = separator === ':' ? text.split('::') : [text]
  const split = (side: string): string[] => (side === '' ? [] : side.split(separator))
  if (tail === undefined) return split(head).length === parts ? split(head) : undefined
  const missing = parts - split(head).length - split(tail).length
  if (more.length > 0 || missing < 1) return undefined
  return [...split(head), ...Array<string>(missing).fill('0'), ...split(tail)]
}

function rangesOf(part: string, family: Family): Range[] | undefined {
  if (part === '*') return [[0, family.highest]]
  const items = /^\{.*\}$/.test(part) ? part.slice(1, -1).split(',') : [part]
  const ranges = items.map((item) => {
    const [low, high = low] = item.split('-', 2).map((number) => numberOf(number.trim(), family))
    return low === undefined || high === undefined || low > high
      ? undefined
      : ([low, high] as const)
  })
  return ranges.includes(undefined) ? undefined : (ranges as Range[])
}

function numberOf(text: string, { radix, highest }: Family): number | undefined {
  if (!(radix === 16 ? /^[0-9a-f]{1,4}$/i : /^\d{1,3}$/).test(text)) return undefined
  const value = Number.parseInt(text, radix)
  return value <= highest ? value : undefined
}

function numbersOf(address: string): readonly number[] {
  const plain = address.replace(/^::ffff:(?=\d+\.)/i, '').replace(/%.*/s, '')
  if (!isIPv4(plain) && !isIPv6(plain)) return []
  const family = isIPv4(plain) ? V4 : V6
  return partsOf(plain, family)?.map((part) => Number.parseInt(part, family.radix)) ?? []
}

function fits(pattern: Pattern, numbers: readonly number[]): boolean {
  return (
    pattern.length === numbers.length &&
    numbers.every((value, at) => pattern[at]!.some(([low, high]) => low <= value && value <= high))
  )
}
