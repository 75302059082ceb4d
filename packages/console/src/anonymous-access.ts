/**
 * Decides whether visitors who have not signed in may use the console. A name server without users
 * lists topics, and through retry topics also consumer groups, for all, so the brokers decide.
 * Invariant: no name is shown before a broker has accepted such a visitor.
 */

import type { Admin } from '@ringledger/mqadmin'
import { listedBrokers, RejectedError } from '@ringledger/mqadmin'
import { RequestCode } from '@ringledger/protocol'

/** The page polls, and brokers enable authentication only with a restart. */
const VERDICT_LIFETIME_MS = 10_000
/** An operator needs these while no broker responds. They are about brokers, not about topics. */
const DURING_OUTAGES: ReadonlySet<string> = new Set(['clusterList', 'doctor', 'forgetBroker'])

type Verdict =
  | { readonly kind: 'accepted' | 'no broker' }
  | { readonly kind: 'rejected' | 'unreachable'; readonly error: unknown }

/** Runs `ask` with the credentials of anonymous visitors, if there are any. */
type WithAdmin = (ask: (admin: Admin) => Promise<Verdict>) => Promise<Verdict>

export class AnonymousAccess {
  readonly #withAdmin: WithAdmin
  /** The brokers' last verdict. It remains valid while no broker responds. */
  #verdict: Verdict | undefined
  #expiresAtMs = 0
  #inFlight: Promise<Verdict> | undefined

  constructor(withAdmin: WithAdmin) {
    this.#withAdmin = withAdmin
  }

  /** @throws RejectedError when the visitor must sign in, AdminError when that is not known */
  async check(commandName: string): Promise<void> {
    const verdict = await this.#current()
    // Without a broker, name servers have no topics.
    if (!('error' in verdict)) return
    if (verdict.kind === 'rejected' || !DURING_OUTAGES.has(commandName)) throw verdict.error
  }

  /** The last verdict, without waiting for one. */
  get wasAccepted(): boolean {
    return this.#verdict?.kind === 'accepted'
  }

  async isAccepted(): Promise<boolean> {
    return (await this.#current()).kind === 'accepted'
  }

  async #current(): Promise<Verdict> {
    if (this.#verdict !== undefined && performance.now() < this.#expiresAtMs) return this.#verdict
    this.#inFlight ??= this.#renew().finally(() => {
      this.#inFlight = undefined
    })
    return await this.#inFlight
  }

  async #renew(): Promise<Verdict> {
    const verdict = await this.#withAdmin(probeBrokers).catch(unreachable)
    if (verdict.kind === 'unreachable' || verdict.kind === 'no broker')
      return this.#verdict ?? verdict
    this.#verdict = verdict
    this.#expiresAtMs = performance.now() + VERDICT_LIFETIME_MS
    return verdict
  }
}

/** One broker group with authentication is enough, because name servers list the topics of all. */
async function probeBrokers(admin: Admin): Promise<Verdict> {
  const verdicts = await Promise.all(
    (await listedBrokers(admin)).map(({ addresses }) =>
      Promise.any([...addresses.values()].map((address) => invokeBroker(admin, address))).catch(
        ({ errors }: AggregateError) => unreachable(errors[0]),
      ),
    ),
  )
  const first = (kind: Verdict['kind']): Verdict | undefined =>
    verdicts.find((verdict) => verdict.kind === kind)
  return first('rejected') ?? first('accepted') ?? first('unreachable') ?? { kind: 'no broker' }
}

/** Every user may make this request, so only an unknown caller is rejected. */
async function invokeBroker(admin: Admin, address: string): Promise<Verdict> {
  try {
    await admin.invokeBroker(address, { code: RequestCode.GET_SYSTEM_TOPIC_LIST_FROM_BROKER })
  } catch (error) {
    if (!(error instanceof RejectedError)) throw error
    if (error.isUnknownCaller) return { kind: 'rejected', error }
  }
  return { kind: 'accepted' }
}

function unreachable(error: unknown): Verdict {
  return { kind: 'unreachable', error }
}
