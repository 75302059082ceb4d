/** What the seeds with key order add to an ordinary scenario. */

export interface KeyScenario {
  readonly consumers: readonly ('remoting' | 'simple' | 'push')[]
  /** A failing key can fill its window, and then stops the others. */
  readonly hasSmallWindows: boolean
  readonly resets: boolean
}
