/** The one rule for the number of witnesses, for settings and for membership changes. */

/**
 * Why so many of the voters must not be witnesses; '' if they may. Every majority needs a data
 * replica, and entries that the witnesses have deleted need two copies.
 */
export function witnessProblem(voterCount: number, witnessCount: number): string {
  if (witnessCount === 0 || 2 * witnessCount < voterCount) return ''
  const count = `${witnessCount} of ${voterCount} voters would be ${witnessCount === 1 ? 'a witness' : 'witnesses'}`
  return voterCount - witnessCount < 2
    ? `${count}, so older entries would have no second copy: keep at least two data replicas`
    : `${count}: there must be more data replicas than witnesses`
}
