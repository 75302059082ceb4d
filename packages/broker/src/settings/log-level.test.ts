import assert from 'node:assert/strict'
import { test } from 'node:test'
import { FakeClock } from '@ringledger/base'
import { LiveSettings } from './live-settings.ts'
import { currentLevel, debugSwitch, withSharedLevel } from './log-level.ts'
import { testSettings } from './settings-fake.ts'

test("a change of logLevel reaches every thread's copy of the settings", () => {
  const main = withSharedLevel(testSettings({}))
  const isDebug = debugSwitch(structuredClone(main))
  const live = new LiveSettings(structuredClone(main), new FakeClock())
  assert.deepEqual([currentLevel(main), isDebug()], ['info', false])
  for (const value of ['debug', 'error']) {
    live.change([{ key: 'logLevel', value, line: 1 }])
    assert.deepEqual([currentLevel(main), isDebug()], [value, value === 'debug'])
  }
  assert.equal(live.change([{ key: 'logLevel', value: 'loud', line: 1 }]).result, 'refused')
  assert.equal(currentLevel(main), 'error')
})
