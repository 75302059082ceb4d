/** Binary search in anything that has an index. Invariant: only indexes below `count` are probed. */

/** The first number in [0, count) for which `isBefore` is false; `count` if there is none. */
export function firstNotBefore(count: number, isBefore: (index: number) => boolean): number {
  let low = 0
  for (let high = count; low < high; ) {
    const middle = (low + high) >>> 1
    if (isBefore(middle)) low = middle + 1
    else high = middle
  }
  return low
}
