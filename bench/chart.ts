/** Writes the README's chart from the results in docs/performance.md (`npm run docs`). */
import { writeFileSync } from 'node:fs'
import { comparisonChart } from './suite/tour-picture.ts'

writeFileSync(new URL('../docs/images/throughput.svg', import.meta.url), comparisonChart())
