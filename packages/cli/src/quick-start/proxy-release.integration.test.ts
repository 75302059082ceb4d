import assert from 'node:assert/strict'
import { chmodSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { findProxyRelease } from './proxy-release.ts'

const neverFetches = () => assert.fail('nothing is fetched')

/** A folder with a program that stands for Java, and with a release of RocketMQ. */
function scratch(context: TestContext) {
  const root = mkdtempSync(join(tmpdir(), 'release-'))
  context.after(() => rmSync(root, { recursive: true, force: true }))
  const java = join(root, 'jdk', 'bin', 'java')
  for (const name of ['jdk/bin', 'release/lib']) mkdirSync(join(root, name), { recursive: true })
  writeFileSync(java, '#!/bin/sh\nexit 0\n')
  chmodSync(java, 0o755)
  writeFileSync(join(root, 'release', 'lib', 'rocketmq-proxy-5.5.0.jar'), '')
  const JAVA_HOME = join(root, 'jdk')
  return { root, java, JAVA_HOME, release: join(root, 'release') }
}

test('the release is the one that is named, or that of ROCKETMQ_HOME', (context) => {
  const { java, JAVA_HOME, release, root } = scratch(context)
  const wanted = { java, jars: join(release, 'lib') }
  const nowhere = { JAVA_HOME, ROCKETMQ_HOME: root }
  assert.deepEqual(findProxyRelease(release, neverFetches, nowhere), wanted)
  assert.deepEqual(findProxyRelease(join(release, 'lib'), neverFetches, nowhere), wanted)
  const home = { JAVA_HOME, ROCKETMQ_HOME: release }
  assert.deepEqual(findProxyRelease(undefined, neverFetches, home), wanted)
})

test('a missing prerequisite is reported with a remedy', (context) => {
  const { JAVA_HOME, root } = scratch(context)
  const find = (named: string | undefined, environment: Record<string, string>) => () =>
    findProxyRelease(named, neverFetches, environment)
  assert.throws(
    find(undefined, { JAVA_HOME: root }),
    /JAVA_HOME is .* does not run: install Java 8 or newer, or start without --proxy/,
  )
  assert.throws(find(root, { JAVA_HOME }), /has no lib\/rocketmq-proxy-.*\n.*\n.*--proxy <folder>/)
  assert.throws(
    find(undefined, { JAVA_HOME, ROCKETMQ_HOME: root }),
    /ROCKETMQ_HOME \(.*\) has no lib\/rocketmq-proxy/,
  )
})
