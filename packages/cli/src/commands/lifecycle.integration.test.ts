import assert from 'node:assert/strict'
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'

const LIFECYCLE = new URL('./lifecycle.ts', import.meta.url).href

/** A command whose server closes as `close` says; it writes `ready`, then `closing`. */
async function command(context: TestContext, close: string): Promise<ChildProcess> {
  const script = `
    import { closeOnSignals } from ${JSON.stringify(LIFECYCLE)}
    const log = { info: (_, m) => console.log(m), warn() {}, error() {} }
    closeOnSignals({ close: () => ${close} }, log)
    setInterval(() => {}, 1000)
    console.log('ready')`
  const child = spawn(process.execPath, ['--input-type=module', '-e', script])
  context.after(() => child.kill('SIGKILL'))
  await said(child, 'ready')
  return child
}

async function said(child: ChildProcess, word: string): Promise<void> {
  let text = ''
  for await (const chunk of child.stdout!.iterator({ destroyOnReturn: false })) {
    text += chunk
    if (text.includes(word)) return
  }
  assert.fail(`ended after: ${text}`)
}

test('the first signal closes and exits with 0', async (context) => {
  const child = await command(context, 'Promise.resolve()')
  child.kill('SIGTERM')
  assert.deepEqual(await once(child, 'exit'), [0, null])
})

test('a failed close exits with 1', async (context) => {
  const child = await command(context, "Promise.reject(new Error('disk'))")
  child.kill('SIGINT')
  assert.deepEqual(await once(child, 'exit'), [1, null])
})

test('the second signal ends a close that does not', async (context) => {
  const child = await command(context, 'new Promise(() => {})')
  child.kill('SIGTERM')
  await said(child, 'closing')
  child.kill('SIGINT')
  assert.deepEqual(await once(child, 'exit'), [130, null])
})

test('a unit of systemd learns that the server listens', async (context) => {
  const directory = mkdtempSync(join(tmpdir(), 'notify-'))
  context.after(() => rmSync(directory, { recursive: true }))
  // Stands for systemd-notify; its errors are the only output that is passed on.
  writeFileSync(join(directory, 'systemd-notify'), '#!/bin/sh\necho "told $*" >&2\n', {
    mode: 0o755,
  })
  const script = `
    import { announce } from ${JSON.stringify(LIFECYCLE)}
    announce('listening')
    announce('serving')`
  const path = `${directory}:${process.env.PATH}`
  const env = { ...process.env, PATH: path, NOTIFY_SOCKET: join(directory, 'socket') }
  const child = spawn(process.execPath, ['--input-type=module', '-e', script], { env })
  let text = ''
  child.stderr.setEncoding('utf8').on('data', (piece: string) => (text += piece))
  await once(child, 'close')
  assert.equal(text, `told --ready --pid=${child.pid}\n`)
})
