/**
 * The last section of docs/performance.md. Its benchmark needs root, so it runs apart from
 * `publish`. Invariant: each of the two keeps what the other has written.
 */

const HEADING = '\n## Distance between replicas\n\n'

/** With its heading; empty if the page has none. */
export function distanceSectionOf(page: string): string {
  return page.includes(HEADING) ? page.slice(page.indexOf(HEADING)) : ''
}

export function withDistanceSection(page: string, body: string): string {
  return `${page.split(HEADING)[0]}${HEADING}${body}`
}
