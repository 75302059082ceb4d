import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { RequestCode, ResponseCode } from '@ringledger/protocol'
import { TestBroker } from '../../broker-agent-fake.ts'

const change = (broker, body) => broker.request({ code: RequestCode.UPDATE_BROKER_CONFIG, body })

test('a change is shown, and is in the file before the response', (t) => {
  const broker = new TestBroker().lead()
  t.after(() => broker.close())
  assert.equal(change(broker, 'fileReservedTime=48\n')?.code, ResponseCode.SUCCESS)
  const shown = broker.request({ code: RequestCode.GET_BROKER_CONFIG })?.body.toString()
  assert.match(shown ?? '', /^fileReservedTime=48$/m)
  assert.equal(readFileSync(broker.pathOf('broker.conf'), 'utf8'), 'fileReservedTime=48\n')
})

test('a change that ends with the process has a code that all tools show', (t) => {
  const broker = new TestBroker().lead()
  t.after(() => broker.close())
  broker.removeFile('broker.conf')
  const response = change(broker, 'fileReservedTime=48\n')
  assert.equal(response?.code, ResponseCode.FLUSH_DISK_TIMEOUT)
  assert.match(response?.remark ?? '', /^fileReservedTime=48 until the next start: /)
  assert.equal(broker.settings.fileReservedTime, 48)
})

test('a malformed list of settings changes nothing', (t) => {
  const broker = new TestBroker().lead()
  t.after(() => broker.close())
  for (const body of ['', '# fileReservedTime=1', 'fileReservedTime=\\u12', 'noSuchKey=1']) {
    assert.equal(change(broker, body)?.code, ResponseCode.SYSTEM_ERROR, body)
  }
  assert.equal(broker.settings.fileReservedTime, 72)
})
