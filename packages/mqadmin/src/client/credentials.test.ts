import assert from 'node:assert/strict'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { credentialsFrom } from './credentials.ts'

test('credentials come from a file, the environment, or the tools.yml of RocketMQ', (t) => {
  const home = mkdtempSync(join(tmpdir(), 'mqadmin-'))
  t.after(() => rmSync(home, { recursive: true }))
  mkdirSync(join(home, 'conf'))
  const tools = join(home, 'conf', 'tools.yml')
  writeFileSync(tools, '# of the cluster\n\naccessKey: rocketmq2  # super\nsecretKey: "12 34#5"\n')
  const fromFile = { accessKey: 'rocketmq2', secretKey: '12 34#5' }
  assert.deepEqual(credentialsFrom(tools, {}), fromFile)
  const text = 'accessKey: rocketmq2\rsecretKey: "12 34#5"\r'
  for (const [other, encoding] of [
    [text, 'utf16le'],
    [`\ufeff${text}`, 'utf16le'],
    [text.replace('34', 'ü'), 'latin1'],
  ]) {
    writeFileSync(tools, other, encoding)
    assert.throws(() => credentialsFrom(tools, {}), /tools.yml is not UTF-8/)
  }
  // A byte order mark, and a comment in GBK.
  writeFileSync(tools, `\xef\xbb\xbf${text}# \xd6\xd0`, 'latin1')
  const inEnvironment = { ROCKETMQ_ACCESS_KEY: 'a', ROCKETMQ_SECRET_KEY: 's', ROCKETMQ_HOME: home }
  assert.deepEqual(credentialsFrom(undefined, { ROCKETMQ_HOME: home }), fromFile)
  assert.deepEqual(credentialsFrom(tools, inEnvironment), fromFile)
  const fromEnvironment = { accessKey: 'a', secretKey: 's' }
  assert.deepEqual(credentialsFrom(undefined, inEnvironment), fromEnvironment)
  assert.equal(credentialsFrom(undefined, {}), undefined)
  assert.equal(credentialsFrom(undefined, { ROCKETMQ_HOME: join(home, 'conf') }), undefined)
  assert.throws(() => credentialsFrom(undefined, { ROCKETMQ_ACCESS_KEY: 'a' }), /set both/)
  writeFileSync(tools, 'accessKey: a\n')
  assert.throws(() => credentialsFrom(tools, {}), /needs two lines/)
  assert.throws(() => credentialsFrom(join(home, 'none'), {}), /ENOENT/)
})
