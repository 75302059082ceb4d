/**
 * The types of a scenario and of its results. A metric is a number whose name ends with its unit,
 * so that tables and plots need no list of columns.
 */

/**
 * Metrics by name, such as `p99Ms`, `acknowledgedPerSecond` or `residentBytes`. NaN means that
 * there is no value.
 */
export type MetricsSnapshot = Readonly<Record<string, number>>

/** One row of a table, and one point of every plot. */
export interface Point {
  /** Points of one group form a table and a curve. A group is for example a number of nodes. */
  readonly group: string
  /** The value on the horizontal axis. */
  readonly at: number
  /** The same value as a text for the table. */
  readonly label: string
  readonly figures: MetricsSnapshot
}

/** A plot with one curve for each group and metric. */
export interface Plot {
  readonly title: string
  readonly x: string
  readonly figures: readonly string[]
  /** Show only points of this group. Absent: show all. */
  readonly group?: string
  /** Draws these groups as sections of a bar chart instead of curves. `x` is its subtitle. */
  readonly bars?: readonly string[]
  readonly logX?: boolean
  readonly logY?: boolean
}

export interface Outcome {
  /** `scenario/rates`. */
  readonly name: string
  readonly title: string
  readonly plots: readonly Plot[]
  readonly points: readonly Point[]
  /** Ratios of two results of this run, which can be compared between days. Higher is better. */
  readonly ratios: MetricsSnapshot
}

export const CONSUMER_KINDS = ['pull', 'pop', 'grpc'] as const
export type ConsumerKind = (typeof CONSUMER_KINDS)[number]
export const BACKLOG_KINDS = ['sparse', 'dense'] as const
export type BacklogKind = (typeof BACKLOG_KINDS)[number]
export const SYSTEM_NAMES = ['apache', 'nats-synced', 'nats'] as const
export type SystemName = (typeof SYSTEM_NAMES)[number]

/** Options that only some benchmarks take; `--help` describes them. */
export interface Options {
  readonly consumer: ConsumerKind
  readonly backlogs: readonly BacklogKind[]
  readonly systems: readonly SystemName[]
  readonly settings: Readonly<Record<string, string>>
  /** Those of `--with`. A context also has the scenario's defaults. */
  readonly parameters: Readonly<Record<string, string>>
  readonly readDelayUs: number
  readonly logMib: number
  readonly readers: number
  /** An absolute path. */
  readonly checkout?: string
}

export interface Effort extends Options {
  /** How long each point is measured. */
  readonly seconds: number
  /** Only check that everything works, as quickly as possible. The results mean nothing. */
  readonly quick: boolean
  /** `peers`: number of rounds, of which the median counts. */
  readonly rounds: number
  /** `peers`: how long to warm up a Java virtual machine in each round. */
  readonly warmSeconds: number
}

export interface Context extends Effort {
  /** Shows a line of progress, which the next one overwrites. */
  show(line: string): void
  point(point: Point): void
  /** Reports a ratio, of which higher is better. */
  ratio(name: string, value: number): void
  /** Reports goals that were missed. The scenario continues, and fails at its end. */
  missed(goals: readonly string[]): void
}

/** @throws Error unless the parameter is a number above zero */
export function numberParameter({ parameters }: Pick<Context, 'parameters'>, name: string): number {
  const value = Number(parameters[name])
  if (value > 0 && Number.isFinite(value)) return value
  throw new Error(`--with ${name}=${parameters[name]}: it must be a number above zero`)
}

/** A file `<name>.scenario.ts` exports one of these as `scenario`. */
export interface Scenario {
  /** One line for `--list`. */
  readonly title: string
  readonly plots: readonly Plot[]
  /** What `--with` can set, with the defaults. One that is true or false stays so. */
  readonly parameters?: Readonly<Record<string, string>>
  run(context: Context): Promise<void>
}

export type ScenarioMessage =
  | { kind: 'scenario'; title: string; plots: readonly Plot[] }
  | { kind: 'progress'; line: string }
  | { kind: 'point'; point: Point }
  | { kind: 'ratio'; name: string; value: number }
  | { kind: 'failed'; reason: string }
