import assert from 'node:assert/strict'
import { test } from 'node:test'
import { importCircles, roomProblems } from './rooms.ts'
import { type SourceFile, sourceFiles } from './sources.ts'
import { scan } from './syntax.ts'

const files = sourceFiles()

function sample(path: string, text: string): SourceFile {
  return { path, text, ...scan(text) }
}

test('a folder imports only folders further down its table', () => {
  assert.deepEqual(files.flatMap(roomProblems), [])
})

test('no circle of imports', () => {
  assert.deepEqual(importCircles(files), [])
})

test('an import that runs up and a circle are found', () => {
  const up = sample(
    'packages/store/src/store/log/a.ts',
    "import type { B } from '../dispatch/b.ts'",
  )
  assert.match(
    roomProblems(up).join('\n'),
    /log\/a\.ts:1: store\/log must not import store\/dispatch; it may/,
  )
  const inner = "import '../dispatch/a.ts'\nimport '../a.ts'\nimport '../index/a.ts'"
  const problems = roomProblems(sample('packages/store/src/store/queues/a.ts', inner)).join('\n')
  assert.match(problems, /a\.ts:1: store\/queues must not import store\/dispatch; it may/)
  assert.match(problems, /a\.ts:2: store\/queues must not import store; it may/)
  assert.doesNotMatch(problems, /a\.ts:3/)
  const down = sample('packages/broker/src/core/a.ts', "import { b } from '../shared/b.ts'")
  assert.deepEqual(roomProblems(down), [])
  const service = 'packages/broker/src/service'
  const types = "import type { A } from '../consuming/a.ts'\nimport { b } from '../consuming/b.ts'"
  assert.match(
    roomProblems(sample(`${service}/common/a.ts`, types)).join('\n'),
    /^[^\n]*a\.ts:2: service\/common must not import service\/consuming; it may[^\n]*$/,
  )
  const circle = [
    sample('bench/a.ts', "import { b } from './b.ts'"),
    sample('bench/b.ts', "import { c } from './c.ts'"),
    sample('bench/c.ts', "import type { A } from './a.ts'\nimport './d.ts'"),
    sample('bench/d.ts', ''),
  ]
  assert.deepEqual(importCircles(circle), ['bench/a.ts ↔ bench/b.ts ↔ bench/c.ts'])
  assert.deepEqual(importCircles([...circle].reverse()), ['bench/a.ts ↔ bench/b.ts ↔ bench/c.ts'])
})
