/**
 * The last sections of docs/performance.md, whose benchmarks run apart from `publish`. Invariant:
 * each writer keeps what the others have written.
 */

export const PERFORMANCE_PAGE = 'docs/performance.md'

/** In the order of the page. */
const TITLES = [
  'Users and TLS',
  'CPU time per thread',
  'Backlog of one replica',
  'SQS gateway',
  'Node.js clients',
  'Job queues',
  'Distance between replicas',
] as const

export type Title = (typeof TITLES)[number]

/** With their headings; empty if the page has none. */
export function separateSectionsOf(page: string): string {
  return TITLES.map((title) => sectionOf(page, title)).join('')
}

export function withSeparateSection(page: string, title: Title, body: string): string {
  const sections = TITLES.map((one) =>
    one === title ? headingOf(one) + body : sectionOf(page, one),
  )
  return beforeSections(page) + sections.join('')
}

function headingOf(title: Title): string {
  return `\n## ${title}\n\n`
}

function sectionOf(page: string, title: Title): string {
  const [, rest] = page.split(headingOf(title))
  return rest === undefined ? '' : headingOf(title) + beforeSections(rest)
}

function beforeSections(text: string): string {
  return TITLES.reduce((kept, title) => kept.split(headingOf(title))[0] as string, text)
}
