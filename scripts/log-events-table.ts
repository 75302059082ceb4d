/** The text of docs/reference/log-events.md, from the catalogue of log events. */
import { LOG_EVENTS } from '../packages/base/src/log/events.ts'

function tableOf(wanted: 'error' | 'warn'): string {
  const rows = Object.entries(LOG_EVENTS)
    .filter(([, { level }]) => level === wanted)
    .map(([code, { meaning }]) => `| \`${code}\` | ${meaning} |`)
  return `| Code | Meaning and remedy |\n|---|---|\n${rows.join('\n')}`
}

export function logEventsDoc(): string {
  return `# Log events

<!-- Generated from packages/base/src/log/events.ts by npm run docs. -->

Every warning and error has one of these codes in its field \`code\`. Codes are stable across
releases; texts are not. See docs/operate/logs.md for levels, formats and alerting.

## Errors

${tableOf('error')}

## Warnings

${tableOf('warn')}
`
}
