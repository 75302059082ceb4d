import assert from 'node:assert/strict'
import { test } from 'node:test'
import { metricText, respondToProbe } from './prometheus.ts'

test('a metric has its type by its name, and only the escapes that Prometheus knows', () => {
  assert.equal(metricText('a', 'A.', 1), '# HELP a A.\n# TYPE a gauge\na 1\n')
  assert.equal(
    metricText('b_total', 'B\n', [[{ name: '"\\\n\t', kind: 'k' }, 2]]),
    '# HELP b_total B\\n\n# TYPE b_total counter\nb_total{name="\\"\\\\\\n\t",kind="k"} 2\n',
  )
})

test('probes report the problem, and metrics are served only where they are offered', () => {
  const get = (url, probed, remoteAddress = '127.0.0.1') => {
    let result = ''
    const writeHead = (status) => ({ end: (text) => (result = `${status} ${text}`) })
    respondToProbe(
      { url, resume() {}, headers: {}, socket: { remoteAddress } },
      { writeHead },
      probed,
    )
    return result
  }
  const ready = { metricsText: () => 'a 1\n', problem: () => undefined }
  const stopping = { metricsText: undefined, problem: () => 'stopping' }
  assert.equal(get('/metrics?x=1', ready), '200 a 1\n')
  assert.match(get('/metrics', ready, '10.0.0.9'), /^401 .*only at 127/)
  assert.equal(get('/-/ready', ready, '10.0.0.9'), '200 yes\n')
  assert.equal(get('/-/ready', stopping), '503 stopping\n')
  assert.equal(get('/-/healthy', stopping), '200 alive\n')
  assert.match(get('/metrics', stopping), /^404 not found; the endpoints are \/-\/healthy and/)
})
