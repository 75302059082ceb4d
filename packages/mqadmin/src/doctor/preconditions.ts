/** Lets a procedure run `doctor`'s checks of servers before it changes anything. */
import type { Admin } from '../client/admin.ts'
import { AdminError } from '../client/errors.ts'
import { examine } from './examine.ts'
import type { Check, Finding, Scope } from './facts/facts.ts'

/** The facts have one sample, and nothing about consumers. @throws NoNameServerError */
export async function failedChecks(
  admin: Admin,
  scope: Scope,
  checks: readonly Check[],
): Promise<Finding[]> {
  const facts = await examine(admin, scope, 'preconditions')
  return checks.flatMap((find) => find(facts))
}

/** `procedure`: such as `the switchover`. @throws AdminError with each problem and its remedy */
export async function requireChecks(
  admin: Admin,
  scope: Scope,
  checks: readonly Check[],
  procedure: string,
): Promise<void> {
  requireNone(await failedChecks(admin, scope, checks), `${procedure} was not started`)
}

/** @throws AdminError with each problem and its remedy, and `further` advice */
export function requireNone(
  findings: readonly Finding[],
  outcome: string,
  ...further: readonly string[]
): void {
  if (findings.length === 0) return
  throw new AdminError(
    `${outcome}: ${findings.map(({ problem }) => problem).join('; ')}`,
    [...new Set(findings.map(({ advice }) => advice)), ...further].join('\n'),
  )
}
