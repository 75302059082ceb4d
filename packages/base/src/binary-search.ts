/** Binary search in anything that has an index. Invariant: only indexes in the range are probed. */

/** The first number in [from, to) for which `isBefore` is false; `to` if there is none. */
export function firstNotBefore(
  from: number,
  to: number,
  isBefore: (index: number) => boolean,
): number {
  let low = from
  for (let high = to; low < high;) {
    const middle = low + Math.floor((high - low) / 2)
    if (isBefore(middle)) low = middle + 1
    else high = middle
  }
  return low
}
