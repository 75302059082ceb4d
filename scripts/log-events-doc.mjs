/** Writes docs/reference/log-events.md from the catalogue of log events (`npm run docs`). */
import { writeFileSync } from 'node:fs'
import { logEventsDoc } from './log-events-table.ts'

writeFileSync(new URL('../docs/reference/log-events.md', import.meta.url), logEventsDoc())
