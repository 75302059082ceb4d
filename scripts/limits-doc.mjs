/** Writes docs/reference/limits.md from the table of capacity limits (`npm run docs`). */
import { writeFileSync } from 'node:fs'
import { limitsDoc } from './limits-table.ts'

writeFileSync(new URL('../docs/reference/limits.md', import.meta.url), limitsDoc())
