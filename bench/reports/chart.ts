/** Writes the README's chart from docs/performance.md, and the sizing guide (`npm run docs`). */
import { readFileSync, writeFileSync } from 'node:fs'
import { SIZING_PAGE, sizingPage } from './publish/sizing-page.ts'
import { comparisonChart } from './tour-picture.ts'

const root = new URL('../..', import.meta.url)
const page = readFileSync(new URL('docs/performance.md', root), 'utf8')
writeFileSync(new URL('docs/images/throughput.svg', root), comparisonChart(page))
writeFileSync(new URL(SIZING_PAGE, root), sizingPage())
