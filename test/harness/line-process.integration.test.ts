import assert from 'node:assert/strict'
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { endProcessesIn, OwnProcess } from './line-process.ts'

test('only the processes in a directory end before it is deleted', async (context) => {
  const root = mkdtempSync(join(tmpdir(), 'processes-'))
  context.after(() => endProcessesIn(root).then(() => rmSync(root, { recursive: true })))
  const children = ['a', 'a/proxy', 'ab'].map((name) => {
    mkdirSync(join(root, name))
    return new OwnProcess({ command: 'cat', args: [], logPath: join(root, name, 'log') })
  })
  await endProcessesIn(join(root, 'a'))
  const runs = children.map((child) => child.runs)
  assert.deepEqual(runs, [false, false, true])
})
