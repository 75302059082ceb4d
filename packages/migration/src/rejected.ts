/**
 * Errors for failed preconditions: the store cannot be modified or converted in its current state.
 */

/** `message` is the finding and `advice` the remedy. The store is unchanged. */
export class MigrationRejected extends Error {
  override readonly name: string = 'MigrationRejected'
  readonly advice: string

  constructor(message: string, advice: string) {
    super(message)
    this.advice = advice
  }
}

/** Adopting another replica's log was rejected. */
export class AdoptRejected extends MigrationRejected {
  override readonly name = 'AdoptRejected'
}

/** The rollback was rejected. */
export class RollbackRejected extends MigrationRejected {
  override readonly name = 'RollbackRejected'
}
