/** The guide's examples, against the quick start. */
import assert from 'node:assert/strict'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { awsEnvironment } from '../harness/sqs-gateway.ts'
import { missingTools } from '../support/external-tools.ts'
import { freeBasePort, QUICK_START_OFFSETS } from '../support/ports.ts'
import { runCommand } from '../support/run-command.ts'
import { guidePrograms, php, python } from './programs.ts'

const SQS_OFFSET = 5

test('curl, Python and PHP pass a message on', {
  skip: missingTools('curl', 'python3', 'php'),
}, async (t) => {
  const directory = mkdtempSync(join(tmpdir(), 'sqs-guide-'))
  const quickStart = async (...words: string[]) => {
    const result = await runCommand('./fast-try.sh', [
      ...words,
      '--dir',
      join(directory, 'cluster'),
    ])
    assert.equal(result.code, 0, `${result.stdout}${result.stderr}`)
    return result.stdout
  }
  t.after(async () => {
    await quickStart('clean')
    rmSync(directory, { recursive: true })
  })
  const basePort = await freeBasePort(QUICK_START_OFFSETS)
  const endpoint = `http://127.0.0.1:${basePort + SQS_OFFSET}`
  const started = await quickStart('start', '--sqs', '--nodes', '1', '--base-port', `${basePort}`)
  assert.ok(started.includes(`SQS endpoint   ${endpoint}\n`), started)
  assert.match(await quickStart('status'), /^sqs +127\.0\.0\.1:\d+ +pid \d+$/m)

  mkdirSync(join(directory, 'vendor'))
  writeFileSync(
    join(directory, 'vendor/autoload.php'),
    "<?php require 'AsyncAws/Sqs/autoload.php';",
  )
  const programs = { sh: (file) => ({ command: 'sh', args: ['-e', file] }), python, php }
  let output = ''
  for (const { language, code } of guidePrograms()) {
    const file = join(directory, `example.${language}`)
    assert.ok(code.includes('http://127.0.0.1:9324'))
    writeFileSync(file, code.replaceAll('http://127.0.0.1:9324', endpoint))
    const { command, args, env } = programs[language](file)
    const options = { cwd: directory, env: { ...awsEnvironment(endpoint, directory), ...env } }
    const result = await runCommand(command, args, options)
    assert.equal(result.code, 0, `${result.stdout}${result.stderr}`)
    output = result.stdout
  }
  assert.equal(output, 'hello from Python\n')
})
