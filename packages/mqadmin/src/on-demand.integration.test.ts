import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { test } from 'node:test'
import { promisify } from 'node:util'
import { runAdmin } from './cluster-fake.ts'

/** Runs mqadmin in a new process. Returns its output, and the sources that it has loaded. */
async function runAlone(argv) {
  const url = import.meta.resolve('./on-demand.ts')
  const program = `
    const loaded = []
    const load = (url, context, next) => (loaded.push(url), next(url, context))
    process.getBuiltinModule('node:module').registerHooks({ load })
    const { mqadminOnDemand } = await import(${JSON.stringify(url)})
    let out = ''
    const sink = { write: (text) => (out += text) }
    const code = await mqadminOnDemand(${JSON.stringify(argv)}, { stdout: sink, stderr: sink }, {})
    console.log(JSON.stringify({ code, out, loaded }))`
  const args = ['--input-type=module', '--eval', program]
  return JSON.parse((await promisify(execFile)(process.execPath, args)).stdout)
}

test('a command loads no other command and no store', async () => {
  const { code, out, loaded } = await runAlone(['topicList', '--help'])
  assert.deepEqual([code, out], [0, (await runAdmin(['topicList', '--help'])).out])
  const needless = /\/packages\/(store|io|engine|migration|broker)\/|\/(doctor|upgrade|site)\//
  assert.deepEqual(
    loaded.filter((url) => needless.test(url)),
    [],
  )
})

test('any other command line is passed to the whole program', async () => {
  for (const argv of [['store', '--help'], ['constructor']]) {
    const [alone, whole] = [await runAlone(argv), await runAdmin(argv)]
    assert.deepEqual([alone.code, alone.out], [whole.code, whole.out + whole.err])
  }
})
