/** What the seeds with key order add to an ordinary scenario. */

/** In the simulation of brokers, and in the model. */
export const FIRST_KEY_ORDER_SEED = 400_000_000

export interface KeyScenario {
  readonly consumers: readonly ('remoting' | 'simple' | 'push')[]
  /** A failing key can fill its window, and then stops the others. */
  readonly hasSmallWindows: boolean
  readonly resets: boolean
}
