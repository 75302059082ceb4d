/** The text of docs/reference/log-events.md, from the catalogue of log events. */
import { LOG_EVENTS } from '../packages/base/src/log/events.ts'

export function logEventsDoc(): string {
  const rows = Object.entries(LOG_EVENTS)
    .filter(([, { level }]) => level === 'warn' || level === 'error')
    .map(([code, { level, meaning }]) => `| \`${code}\` | ${level} | ${meaning} |`)
  return `# Log events

<!-- Generated from packages/base/src/log/events.ts by npm run docs. -->

Every warning and error has one of these codes in its field \`code\`. Codes are stable across
releases; texts are not. See docs/operate/logs.md for levels, formats and alerting.

| Code | Level | Meaning and remedy |
|---|---|---|
${rows.join('\n')}
`
}
