/**
 * Prometheus' text format, and the HTTP routes of a relay's or gateway's metrics and probes.
 * Invariant: label values may come from users, and are always escaped.
 */
import type { IncomingMessage, ServerResponse } from 'node:http'
import { type MetricsAccess, rejectScrape } from './metrics-access.ts'

export const METRICS_CONTENT_TYPE = 'text/plain; version=0.0.4; charset=utf-8'

export type Series = readonly [labels: Readonly<Record<string, string>>, value: number]

export interface Probed {
  /** Undefined: this port serves no metrics. */
  readonly metricsText: (() => string) | undefined
  readonly access: MetricsAccess | undefined
  /** Why the server is not ready; undefined if it is. */
  problem(): string | undefined
}

/** Responds to /metrics, /-/healthy and /-/ready. */
export function respondToProbe(
  request: IncomingMessage,
  response: ServerResponse,
  probed: Probed,
): void {
  request.resume()
  const path = request.url?.split('?')[0]
  const isScrape = path === '/metrics' && probed.metricsText !== undefined
  if (isScrape && rejectScrape(request, response, probed.access)) return
  const [status, text] = responseTo(path, probed)
  response.writeHead(status, { 'content-type': METRICS_CONTENT_TYPE }).end(text)
}

function responseTo(path: string | undefined, probed: Probed): [status: number, text: string] {
  if (path === '/metrics' && probed.metricsText) return [200, probed.metricsText()]
  if (path === '/-/healthy') return [200, 'alive\n']
  if (path !== '/-/ready') {
    const metrics = probed.metricsText ? '/metrics, ' : ''
    return [404, `not found; the endpoints are ${metrics}/-/healthy and /-/ready\n`]
  }
  const problem = probed.problem()
  return problem === undefined ? [200, 'yes\n'] : [503, `${problem}\n`]
}

/** A counter if its name ends with `_total`, and otherwise a gauge. */
export function metricText(name: string, help: string, sample: number | Iterable<Series>): string {
  let text = metricHead(name, name.endsWith('_total') ? 'counter' : 'gauge', help)
  if (typeof sample === 'number') return text + seriesLine(name, '', sample)
  for (const [labels, value] of sample) text += seriesLine(name, labelsText(labels), value)
  return text
}

export function metricHead(name: string, type: string, help: string): string {
  const escaped = help.replace(/\\/g, '\\\\').replace(/\n/g, '\\n')
  return `# HELP ${name} ${escaped}\n# TYPE ${name} ${type}\n`
}

/** `labels`: texts from `labelText`, each of which ends with a comma. */
export function seriesLine(name: string, labels: string, value: number): string {
  return labels === '' ? `${name} ${value}\n` : `${name}{${labels.slice(0, -1)}} ${value}\n`
}

export function labelsText(labels: Readonly<Record<string, string>>): string {
  let text = ''
  for (const [name, value] of Object.entries(labels)) text += labelText(name, value)
  return text
}

export function labelText(name: string, value: string): string {
  const escaped = /[\\"\n]/.test(value)
    ? value.replace(/\\/g, '\\\\').replace(/"/g, '\\"').replace(/\n/g, '\\n')
    : value
  return `${name}="${escaped}",`
}
