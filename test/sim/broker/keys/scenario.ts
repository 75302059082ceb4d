/** What the seeds with key order add to an ordinary scenario. */

export interface KeyScenario {
  readonly consumers: readonly ('remoting' | 'simple' | 'push')[]
  /** A failing key can fill its window, and then stops the others. */
  readonly hasSmallWindows: boolean
  readonly resets: boolean
  /** No reset gives the consumer group its first offsets, so it must start at its creation. */
  readonly startsAtCreation: boolean
  /** A deployment adds a tag, which the first consumer lacks until the faults have ended. */
  readonly addsTag: boolean
}
