/**
 * The templates name every request and call that a server handles, and every field that its source
 * names. Each run also fails if a server reads a header field that the request's template lacks.
 */
import assert from 'node:assert/strict'
import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { GrpcService } from '../../../packages/broker/src/service/grpc/grpc-service.ts'
import { SCHEMA } from '../../../packages/grpc/src/rocketmq/schema.ts'
import { SUPPORTED_REQUESTS as HANDLED } from '../../../packages/protocol/src/remoting/request-table.ts'
import { KINDS } from './catalogue.ts'
import { SEEDS_PER_PASS, scriptOf } from './generate.ts'
import { CALLS } from './grpc-calls.ts'
import { codeOf, SUPPORTED_REQUESTS } from './remoting-requests.ts'
import { fieldsOf } from './template.ts'

const ROOT = join(import.meta.dirname, '../../..')
const FIELD =
  /\b(?:ext(?:Int|Long|Bool)|require(?:Ext|Name|Address)|\w+Member|memberOf)\([\w.]+, '(\w+)'/g
/** Only the development broker has the first, and the second reads a client's response. */
const NOT_REQUESTS = /\/steering\/|\/running-info\.ts$|(\.test|-fake)\.ts$/

test('every request code with a handler has a template in remoting-requests.ts', () => {
  const covered = new Set(SUPPORTED_REQUESTS.map(codeOf))
  const missing = HANDLED.filter(({ code }) => !covered.has(code)).map(({ name }) => name)
  assert.deepEqual(missing, [])
})

test('every gRPC call and request message has a template in grpc-calls.ts', () => {
  const types = Object.values(CALLS).map(([type]) => type)
  const requests = Object.keys(SCHEMA).filter((name) => name.endsWith('Request'))
  const missing = [
    ...GrpcService.calls.keys().filter((method) => !(method in CALLS)),
    ...requests.filter((name) => !types.includes(name)),
  ]
  assert.deepEqual(missing, [])
})

test('every header field and JSON member that a handler names is in a template', () => {
  const paths = SUPPORTED_REQUESTS.flatMap(({ template }) => fieldsOf(template))
  const covered = new Set(paths.map(({ path }) => path.split('/').at(-1)))
  const files = globSync('packages/{broker/src/service,name-server/src}/**/*.ts', { cwd: ROOT })
  const named = files
    .filter((file) => !NOT_REQUESTS.test(file))
    .flatMap((file) =>
      [...readFileSync(join(ROOT, file), 'utf8').matchAll(FIELD)].map(([, name]) => [name, file]),
    )
  assert.ok(named.length > 200)
  assert.deepEqual(
    named.filter(([name]) => !covered.has(name)),
    [],
  )
})

test('the seeds of one pass draw every request code, call and field', () => {
  const lines = Array.from({ length: SEEDS_PER_PASS }, (_, at) => scriptOf(at + 1)).flat()
  const drawn = new Set(
    lines.flatMap((line) => line.split(' ').map((word) => word.split(/[=.]/)[0])),
  )
  const sent = [...KINDS.values()].filter(({ server }) => server !== 'store')
  const fields = sent
    .filter(({ name }) => !name.startsWith('GRPC_CALL'))
    .flatMap(({ template }) => fieldsOf(template))
  const wanted = [...sent.map(({ name }) => name), ...fields.map(({ path }) => path)]
  assert.deepEqual([...new Set(wanted.filter((word) => !drawn.has(word.split('.')[0])))], [])
})
