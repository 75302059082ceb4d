import assert from 'node:assert/strict'
import { test } from 'node:test'
import { jsonBody, RequestCode, ResponseCode } from '@ringledger/protocol'
import { popLeader } from '../../pop/pop-client-fake.ts'
import { requestModeOf } from './request-mode.ts'

test('a consumer group that is copied from another broker group keeps its POP mode', (t) => {
  const broker = popLeader(t)
  const put = (groupName: string, attributes: object) => {
    const body = jsonBody({ groupConfigList: [{ groupName, attributes }] })
    return broker.request({ code: RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP_LIST, body })
      ?.code
  }
  const modeOf = (group: string) =>
    requestModeOf(broker.agent.context.subscriptionGroups.get(group), 'Orders')
  const copy = { 'message.request.mode.Orders': 'POP,2', 'priority.factor': '90' }
  assert.equal(put('copied', copy), ResponseCode.SUCCESS)
  assert.deepEqual(modeOf('copied'), { mode: 'POP', shareCount: 2 })

  assert.equal(put('copied', { 'message.request.mode.Orders': 'POP,5' }), ResponseCode.SUCCESS)
  assert.deepEqual(modeOf('copied'), { mode: 'POP', shareCount: 2 }, 'a stale copy changes nothing')
  assert.equal(put('automatic', {}), ResponseCode.SUCCESS)
  assert.equal(put('automatic', copy), ResponseCode.SUCCESS)
  assert.deepEqual(modeOf('automatic'), { mode: 'POP', shareCount: 2 })
  for (const bad of [{ 'message.request.mode.T': 'PUSH' }, { 'message.request.mode.': 'POP,0' }]) {
    assert.equal(put('malformed', bad), ResponseCode.INVALID_PARAMETER)
  }
})
