/**
 * Reads results from docs/performance.md for the README and the charts. Invariant: a failed or
 * overloaded result has no value here, so nothing is compared with it.
 */

export const PERFORMANCE_PAGE = 'docs/performance.md'
/** Ends the cell of an overloaded system. */
export const STAR = ' \\*'

/**
 * The medians of the rows with this label by their columns, for each table that has such rows. Of
 * several the highest counts, because Apache is still warming up during the first load.
 */
export function mediansOf(page: string, label: string): Map<string, number>[] {
  return (page.match(/(^\|.*\n?)+/gm) ?? []).flatMap((table) => {
    const [head = [], ...all] = table.trimEnd().split('\n').map(cellsOf)
    const rows = all.filter(([first]) => first === label)
    if (rows.length === 0) return []
    const highest = (at: number): number => {
      const medians = rows.map((row) => medianOf(row[at] ?? '')).filter(Number.isFinite)
      return medians.length === 0 ? Number.NaN : Math.max(...medians)
    }
    return [new Map(head.slice(1).map((column, at) => [column, highest(at + 1)]))]
  })
}

function cellsOf(line: string): string[] {
  return line
    .split('|')
    .slice(1, -1)
    .map((cell) => cell.trim())
}

function medianOf(cell: string): number {
  if (cell.endsWith(STAR)) return Number.NaN
  return Number(/^\**(\d[\d,.]*)/.exec(cell)?.[1]?.replaceAll(',', ''))
}
