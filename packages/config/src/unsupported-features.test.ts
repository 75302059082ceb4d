import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { ConfigRemarks } from '@ringledger/base'
import { parseProperties } from '@ringledger/base'
import { checkJavaOptions, withoutUnsupportedFeatures } from './unsupported-features.ts'

function read(text: string): ConfigRemarks & { keys: string[] } {
  const remarks: ConfigRemarks = { problems: [], warnings: [] }
  const left = withoutUnsupportedFeatures(parseProperties(Buffer.from(text)).entries, remarks)
  return { ...remarks, keys: left.map(({ key }) => key) }
}

test('a protection that is not there is a problem with its line and reason', () => {
  const cases = [
    ['aclEnable=true', /^aclEnable=true: only brokers support .* plain_acl.yml/],
    ['authenticationEnabled = TRUE', /no access control/],
    ['authorizationEnabled=1', /no access control/],
    ['configBlackList=configBlackList;autoCreateTopicEnable', /cannot lock single settings/],
  ] as const
  for (const [line, reason] of cases) {
    const { problems } = read(`listenPort=1\n${line}`)
    assert.equal(problems[0]?.line, 2, line)
    assert.match(problems[0]!.message, reason)
  }
})

test('no security warning appears unless protection is requested', () => {
  for (const line of [
    'aclEnable=false',
    'aclEnable=',
    'aclEnable=true\naclEnable=false',
    'configBlackList=configBlackList;brokerConfigPath',
  ]) {
    assert.deepEqual(read(line), { problems: [], warnings: [], keys: [] }, line)
  }
})

test('the effect of a missing part is reported', () => {
  const cases = [
    ['readOnlyCommitLogStorePaths=/old', /are missing here; add them to storePathCommitLog/],
    ['storeType=defaultRocksDB', /keeps in RocksDB/],
  ] as const
  for (const [line, effect] of cases) {
    const { problems, warnings } = read(line)
    assert.deepEqual(problems, [])
    assert.match(warnings[0]!.message, effect)
  }
  const usual = 'readOnlyCommitLogStorePaths=\nstoreType=default'
  assert.deepEqual(read(usual).warnings, [])
})

test('options that start scripts hand to Java ask for protection, too', () => {
  const remarks: ConfigRemarks = { problems: [], warnings: [] }
  checkJavaOptions({ JAVA_OPT_EXT: '-server -Xms1g -DaclEnable=true' }, remarks)
  assert.match(remarks.problems[0]!.message, /^JAVA_OPT_EXT has -DaclEnable=true: /)
  checkJavaOptions({ JAVA_OPT: '-server -Xms1g -Duser.home=/opt' }, remarks)
  assert.equal(remarks.problems.length, 1)
})
