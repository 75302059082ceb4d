import type { Admin } from '../../client/admin.ts'
import { isTemporary, RejectedError } from '../../client/errors.ts'
import { type Fact, factOf, factOrDenial, type Unknown } from '../../client/fact.ts'
import type { Unchecked } from './facts.ts'

export const NOT_OFFERED = 'not offered by that release'

type Query<Value> = (admin: Admin, address: string) => Promise<Value>

export class Inquiry {
  readonly admin: Admin
  readonly unchecked: Unchecked[] = []
  /** By address and subject: one timeout is enough for hundreds of consumer groups. */
  readonly #timeouts = new Map<string, Unknown>()

  constructor(admin: Admin) {
    this.admin = admin
  }

  /** `subject`: what depends on the answer. @throws RejectedError if access is denied */
  ask<Value>(subject: string, address: string, query: Query<Value>): Promise<Fact<Value>> {
    return this.#recorded(subject, address, () => factOf(query(this.admin, address)))
  }

  /** For a request that a user who may run `doctor` need not be allowed to send. */
  askIfAllowed<Value>(subject: string, address: string, query: Query<Value>): Promise<Fact<Value>> {
    return this.#recorded(subject, address, () => factOrDenial(query(this.admin, address)))
  }

  /** Records what this user or this release cannot check, also in a healthy cluster. */
  skip(subject: string, address: string, reason: string = NOT_OFFERED): void {
    this.unchecked.push({ subject, address, reason, isFailure: false })
  }

  async #recorded<Value>(
    subject: string,
    address: string,
    ask: () => Promise<Fact<Value>>,
  ): Promise<Fact<Value>> {
    const key = `${address} ${subject}`
    const fact = this.#timeouts.get(key) ?? (await ask())
    if (fact.kind === 'answered') return fact
    if (fact.kind === 'silent' && fact.error.silence === 'noResponse') this.#timeouts.set(key, fact)
    this.unchecked.push({ subject, address, reason: reasonOf(fact), isFailure: isFailure(fact) })
    return fact
  }
}

export function reasonOf({ kind, error }: Unknown): string {
  switch (kind) {
    case 'silent':
      return error.reason
    case 'rejected':
      return error instanceof RejectedError ? error.reason : error.message
    case 'unsupported':
      return NOT_OFFERED
  }
}

/** A healthy broker also rejects requests: for a permission, or a topic that forbids reads. */
function isFailure({ kind, error }: Unknown): boolean {
  return kind === 'silent' || (error instanceof RejectedError && isTemporary(error))
}
