/** Refusals. Nothing failed, but the store must not be changed or converted as it is. */

/** `message` says what was found and `advice` what to do. Nothing was changed. */
export class UpgradeRejected extends Error {
  override readonly name: string = 'UpgradeRejected'
  readonly advice: string

  constructor(message: string, advice: string) {
    super(message)
    this.advice = advice
  }
}

/** Another member's log is not adopted. */
export class AdoptRejected extends UpgradeRejected {
  override readonly name = 'AdoptRejected'
}

/** The store is not rolled back. */
export class RollbackRejected extends UpgradeRejected {
  override readonly name = 'RollbackRejected'
}
