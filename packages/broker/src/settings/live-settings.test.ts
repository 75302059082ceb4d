import assert from 'node:assert/strict'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { FakeClock } from '@ringledger/base'
import { brokerSchema } from '../../../settings/src/broker-keys.ts'
import { LiveSettings } from './live-settings.ts'
import { testSettings } from './settings-fake.ts'

const line = (key, value) => ({ key, value, line: 1 })

/** The settings of a broker that was started with `-c` and a file with this text. */
function fromFile(t, text) {
  const directory = mkdtempSync(join(tmpdir(), 'live-settings-'))
  t.after(() => rmSync(directory, { recursive: true }))
  const configFile = join(directory, 'broker.conf')
  writeFileSync(configFile, text)
  return testSettings({ configFile })
}

test('one bad value rejects the whole change', () => {
  const settings = testSettings()
  const live = new LiveSettings(settings, new FakeClock())
  const change = live.change([line('fileReservedTime', '1'), line('deleteWhen', '25')])
  assert.equal(change.result, 'refused')
  assert.match(change.text, /^deleteWhen="25": must be hours of the day/)
  assert.equal(settings.fileReservedTime, 72)
  assert.equal(live.version.counter, 0)
})

test('a setting that is read at start is rejected, and those that are not are named', () => {
  const live = new LiveSettings(testSettings(), new FakeClock())
  const { result, text } = live.change([line('listenPort', '1')])
  assert.equal(result, 'refused')
  assert.match(text, /^listenPort cannot be changed while the broker runs; .*fileReservedTime/)
  assert.equal(live.change([line('listenPort', '10911')]).result, 'kept', 'it has that value')
})

test('settings that contradict each other are rejected, unless they did before', () => {
  const heartbeatIntervalMs = { ...brokerSchema.heartbeatIntervalMs, isLive: true }
  const schema = { ...brokerSchema, heartbeatIntervalMs }
  const settings = testSettings({ enableControllerMode: true, dLegerSelfId: 'n0' })
  const live = new LiveSettings(settings, new FakeClock(), schema)
  assert.deepEqual(live.change([line('heartbeatIntervalMs', '200')]), {
    result: 'refused',
    text: 'heartbeatIntervalMs=200 must be at most a third of electionTimeoutMs=400',
  })
  assert.notEqual(live.change([line('heartbeatIntervalMs', '100')]).result, 'refused')
  assert.equal(settings.heartbeatIntervalMs, 100)
})

test('a change is written into the file, of which all else stays', (t) => {
  const settings = fromFile(t, '# ours\nfileReservedTime = 72 # three days\nlistenPort=10911\n')
  const live = new LiveSettings(settings, new FakeClock())
  const wanted = [line('fileReservedTime', '48'), line('diskMaxUsedSpaceRatio', '99')]
  const { result, text } = live.change(wanted)
  assert.equal(result, 'kept')
  assert.match(
    text,
    /95 is used; fileReservedTime=48, diskMaxUsedSpaceRatio=95, now and in \/.*conf$/,
  )
  assert.equal(
    readFileSync(settings.configFile, 'utf8'),
    '# ours\nfileReservedTime = 48 # three days\nlistenPort=10911\ndiskMaxUsedSpaceRatio=95\n',
  )
})

test('a change that cannot be written counts until the restart, and is written once it can be', (t) => {
  const settings = fromFile(t, '')
  rmSync(settings.configFile)
  const live = new LiveSettings(settings, new FakeClock())
  const wanted = [line('fileReservedTime', '48')]
  for (const time of ['first', 'second']) {
    const { result, text } = live.change(wanted)
    assert.equal(result, 'until restart', time)
    assert.match(text, /^fileReservedTime=48 until the next start: read of .*conf: ENOENT: no/)
  }
  assert.equal(settings.fileReservedTime, 48)
  writeFileSync(settings.configFile, 'traceOn=true\n')
  assert.equal(live.change(wanted).result, 'kept')
  assert.equal(readFileSync(settings.configFile, 'utf8'), 'traceOn=true\nfileReservedTime=48\n')
})

test('a broker whose next start cannot know of a change says so', () => {
  const without = new LiveSettings(testSettings(), new FakeClock())
  assert.deepEqual(without.change([line('traceOn', 'true'), line('fileReservedTime', '48')]), {
    result: 'until restart',
    text: 'fileReservedTime=48 until the next start: the server runs without a configuration file (-c)',
  })
  const settings = testSettings({ commandLineKeys: ['fileReservedTime'] })
  const { text } = new LiveSettings(settings, new FakeClock()).change([
    line('fileReservedTime', '48'),
  ])
  assert.match(text, /start: the command line sets fileReservedTime; change it there too$/)
})
