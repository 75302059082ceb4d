import assert from 'node:assert/strict'
import { test } from 'node:test'
import { MessageSysFlag, RequestCode, ResponseCode } from '@ringledger/protocol'
import { TestBroker } from '../../broker-agent-fake.ts'

const QUEUES = 8
const KINDS = {
  delayed: { i: 'DELAY\u00011\u0002' },
  timer: { i: 'TIMER_DELAY_MS\u00013000\u0002' },
  transactional: {
    i: 'TRAN_MSG\u0001true\u0002PGROUP\u0001P\u0002',
    f: String(MessageSysFlag.TRANSACTION_PREPARED_TYPE),
  },
}
/** Read queues, write queues, and the messages that each queue then gets. */
const CHANGES = [
  [8, 8, [1, 1, 1, 1, 1, 1, 1, 1]],
  [2, 2, [4, 4, 0, 0, 0, 0, 0, 0]],
  [8, 4, [2, 2, 2, 2, 0, 0, 0, 0]],
  [4, 8, [2, 2, 2, 2, 0, 0, 0, 0]],
  [4, 0, [2, 2, 2, 2, 0, 0, 0, 0]],
  [0, 0, [8, 0, 0, 0, 0, 0, 0, 0]],
]

function succeeds(broker, request) {
  const response = broker.request(request)
  assert.equal(response?.code, ResponseCode.SUCCESS, response?.remark)
  return response
}

function resize(broker, read, write) {
  const ext = { topic: 'T', readQueueNums: `${read}`, writeQueueNums: `${write}`, perm: '6' }
  succeeds(broker, { code: RequestCode.UPDATE_AND_CREATE_TOPIC, ext })
}

function commit(broker, { queueOffset, msgId }) {
  const ext = {
    producerGroup: 'P',
    tranStateTableOffset: queueOffset,
    commitLogOffset: String(Number.parseInt(msgId.slice(-16), 16)),
    commitOrRollback: String(MessageSysFlag.TRANSACTION_COMMIT_TYPE),
    msgId,
  }
  succeeds(broker, { code: RequestCode.END_TRANSACTION, ext })
}

for (const [kind, fields] of Object.entries(KINDS)) {
  test(`${kind} messages go to readable queues after queues were removed`, (t) => {
    for (const [read, write, expected] of CHANGES) {
      const broker = new TestBroker().lead()
      t.after(() => broker.close())
      resize(broker, QUEUES, QUEUES)
      const sent = Array.from({ length: QUEUES }, (_, queueId) => {
        const ext = { a: 'P', b: 'T', c: 'TBW102', d: '4', e: `${queueId}`, f: '0', g: '1', h: '0' }
        const request = { code: RequestCode.SEND_MESSAGE_V2, ext: { ...ext, ...fields }, body: 'x' }
        return succeeds(broker, request).ext
      })
      resize(broker, read, write)
      if (kind === 'transactional') for (const half of sent) commit(broker, half)
      for (let step = 0; step < 4; step++) broker.advance(1_000)
      const counts = sent.map((_, queueId) => broker.store.queues.maxOffset('T', queueId))
      assert.deepEqual(counts, expected, `-r ${read} -w ${write}`)
    }
  })
}
