/** What the stranger and the tests that send it agree on. */

/** The only name that the stranger knows. */
export const NAMED_TOPIC = 'Named'
/** Begins the name of another topic and of a consumer group, and the body of each message. */
export const HIDDEN = 'Hidden'

export interface Visit {
  /** Those in which the port has responded, if only with rejections. */
  readonly protocols: readonly string[]
  /** Each request that it has not rejected. */
  readonly served: readonly string[]
}
