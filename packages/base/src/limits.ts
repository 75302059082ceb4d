/**
 * The capacity limits: what all clients of a server use up together, and what fails for all of them
 * when it runs out. Invariant: enforcement, the metrics `ringledger_limit_*`, `mqadmin doctor` and
 * docs/reference/limits.md all read this table. The names are stable across releases.
 */

export interface Limit {
  /** What is counted, as a plural noun. */
  readonly what: string
  /** A constant, or a description of what determines it. */
  readonly capacity: number | string
  readonly unit?: 'bytes'
  /** What happens at the limit. */
  readonly effect: string
  readonly remedy: string
}

/** From this share of a capacity on, `mqadmin doctor` and the alert `LimitNearlyReached` warn. */
export const LIMIT_WARNING_RATIO = 0.8

export const LIMITS = {
  topics: {
    what: 'topics',
    capacity: 50_000,
    effect: 'no topic can be created',
    remedy: 'delete unused topics: mqadmin deleteTopic -c <cluster> -t <topic>',
  },
  consumerGroups: {
    what: 'consumer groups',
    capacity: 50_000,
    effect: 'no consumer group can be created',
    remedy: 'delete unused consumer groups: mqadmin deleteSubGroup -c <cluster> -g <group> -r true',
  },
} as const

export type LimitName = keyof typeof LIMITS

export interface LimitUsage {
  readonly name: LimitName
  readonly used: number
  readonly capacity: number
}

/** As servers report it to tools: `topics=12/50000,users=3/10000`. */
export function formatLimitUsages(usages: readonly LimitUsage[]): string {
  return usages.map(({ name, used, capacity }) => `${name}=${used}/${capacity}`).join(',')
}

/** Skips the limits that only a newer release knows. */
export function parseLimitUsages(text = ''): LimitUsage[] {
  return text.split(',').flatMap((entry) => {
    const [, name = '', used, capacity] = /^(\w+)=([\d.]+)\/([\d.]+)$/.exec(entry) ?? []
    return isLimitName(name) ? [{ name, used: Number(used), capacity: Number(capacity) }] : []
  })
}

export function isLimitName(name: string): name is LimitName {
  return Object.hasOwn(LIMITS, name)
}

export function isNearLimit({ used, capacity }: LimitUsage): boolean {
  return used > 0 && used >= capacity * LIMIT_WARNING_RATIO
}
