/** Writes docs/reference/metrics.md from the catalogue of metrics (`npm run docs`). */
import { writeFileSync } from 'node:fs'
import { metricsDoc } from '../packages/broker/src/metrics/metrics-doc.ts'

writeFileSync(new URL('../docs/reference/metrics.md', import.meta.url), metricsDoc())
