/** A setting that is changed while the broker runs means what the same line in its file means. */
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { FakeClock, LedgerError, parseProperties, type Setting } from '@ringledger/base'
import { brokerSchema } from '@ringledger/settings'
import { LiveSettings } from '../../broker/src/settings/live-settings.ts'
import { type BrokerConfig, loadBrokerConfig, readBrokerConfig } from './broker-config.ts'

const environment = {
  variables: { NAMESRV_ADDR: '127.0.0.1:9876' },
  homeDirectory: '/home/op',
  hostName: 'host-1',
  address: '10.1.2.3',
  cores: 2,
  memoryBytes: 1_000,
}

const read = (text: string): BrokerConfig =>
  readBrokerConfig({ path: 'broker.conf', ...parseProperties(Buffer.from(text)) }, environment)

const withoutPlace = (text: string): string => text.replace(/^broker.conf:1: /, '')

/** What an operator gets of a line: the reason why it is rejected, or the values and warnings. */
function inFile(key: string, line: string): unknown {
  try {
    const { effective, settings, warnings } = read(line)
    const words = warnings.map(withoutPlace).join('; ')
    return [effective.get(key), settings[key as keyof typeof settings], words]
  } catch (error) {
    assert.ok(error instanceof LedgerError, String(error))
    return withoutPlace(error.message)
  }
}

function whileRunning(key: string, line: string): unknown {
  const { settings } = read('')
  const live = new LiveSettings(settings, new FakeClock())
  const { result, text } = live.change(parseProperties(Buffer.from(line)).entries)
  if (result === 'refused') return text
  const shown = new Map(live.entries()).get(key)
  const warnings = text.replace(/(?:^|; )\S+ until the next start: .*$|^nothing .*$/, '')
  return [shown, settings[key as keyof typeof settings], warnings]
}

/** At, inside and outside of the range, and what people write by mistake. */
function valuesFor({ range, format, defaultValue }: Setting<unknown>): string[] {
  const [min = 0, max = 0] = (range ?? '').split(' to ').map(Number)
  const numbers = [min - 1, min, min + 1, (min + max) >> 1, max - 1, max, max + 1].map(String)
  const hours = ['0', '23', '24', '04;16', '4,16', '04;']
  const words = ['true', 'false', 'TRUE', 'yes', 'on', '', '1.5', '+7', '1e3', '0x10', '12k', 'x']
  return [...numbers, ...hours, ...words, format(defaultValue)]
}

const live = Object.entries(brokerSchema).filter(([, { isLive }]) => isLive)

test('there are settings that may change while the broker runs', () => {
  assert.ok(live.length >= 25)
})

for (const [key, setting] of live) {
  test(`${key} is taken and rejected as in the file`, () => {
    for (const value of valuesFor(setting)) {
      const line = `${key}=${value}`
      assert.deepEqual(whileRunning(key, line), inFile(key, line), line)
    }
  })
}

test('a restart has what was changed while the broker ran', (t) => {
  const directory = mkdtempSync(join(tmpdir(), 'live-settings-'))
  t.after(() => rmSync(directory, { recursive: true }))
  const path = join(directory, 'broker.conf')
  writeFileSync(path, '\ufeff# Ours\r\nfileReservedTime=72\r\n')
  const { settings } = loadBrokerConfig(path, {}, environment)
  const wanted = parseProperties(Buffer.from('fileReservedTime=48\nchannelExpiredTimeout=1\n'))
  assert.equal(new LiveSettings(settings, new FakeClock()).change(wanted.entries).result, 'kept')
  const next = loadBrokerConfig(path, {}, environment)
  assert.equal(next.settings.fileReservedTime, 48)
  assert.equal(next.settings.channelExpiredTimeout, 1_000)
  assert.deepEqual(next.warnings, [])
})
