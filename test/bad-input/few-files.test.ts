import assert from 'node:assert/strict'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { RemotingClient } from '@ringledger/network'
import { OwnProcess } from '../harness/line-process.ts'
import { programPath } from '../harness/programs.ts'
import { freeBasePort } from '../support/ports.ts'
import { dial } from './raw.ts'

const COMMAND = programPath('mqbroker')
const NO_LIMIT = process.platform !== 'linux' && 'only Linux tells a process its limit of files'
const FILES = 300
const QUEUES = 200
const TIMEOUT_MS = 120_000

test('a node that may open few files continues while more clients connect than fit', {
  skip: NO_LIMIT,
}, async (t) => {
  const directory = mkdtempSync(join(tmpdir(), 'few-files-'))
  t.after(() => rmSync(directory, { recursive: true, force: true }))
  const port = await freeBasePort([0, 1])
  const settings = {
    ...{ brokerIP1: '127.0.0.1', bindAddress: '127.0.0.1', listenPort: port, threads: 'folded' },
    ...{ storePathRootDir: join(directory, 'store'), mappedFileSizeCommitLog: 67_108_864 },
    ...{ enableDLegerCommitLog: true, dLegerPeers: `n0-127.0.0.1:${port + 1}`, dLegerSelfId: 'n0' },
  }
  const conf = join(directory, 'broker.conf')
  writeFileSync(
    conf,
    Object.entries(settings)
      .map((pair) => `${pair.join('=')}\n`)
      .join(''),
  )
  const logPath = join(directory, 'broker.log')
  const broker = new OwnProcess({
    command: 'sh',
    args: ['-c', `ulimit -n ${FILES} && exec "$0" "$@"`, process.execPath, COMMAND, '-c', conf],
    env: { ...process.env, RINGLEDGER_READY_FD: '3' },
    logPath,
  })
  t.after(() => broker.end('SIGKILL'))
  await new Promise<void>((resolve) => broker.readSteps((step) => step === 'serving' && resolve()))
  const address = `127.0.0.1:${port}`
  const silent = await Promise.all(Array.from({ length: FILES }, () => dial(address)))
  t.after(() => {
    for (const socket of silent) socket.destroy()
  })

  const client = new RemotingClient()
  await client.connect(address)
  t.after(() => client.close())
  const queueNums = { readQueueNums: QUEUES, writeQueueNums: QUEUES }
  const topic = { topic: 'Wide', defaultTopic: 'TBW102', perm: 6, topicFilterType: 'SINGLE_TAG' }
  const created = await client.request({ code: 17, ext: { ...topic, ...queueNums } }, TIMEOUT_MS)
  assert.equal(created.code, 0, created.remark)
  // Each queue has a file of its own.
  const sends = Array.from({ length: QUEUES }, (_, queueId) => {
    const ext = { a: 'P', b: 'Wide', c: 'TBW102', d: 4, e: queueId, f: 0, g: 1, h: 0, i: '' }
    return client.request({ code: 310, ext, body: Buffer.from('hello') }, TIMEOUT_MS)
  })
  const codes = new Set((await Promise.all(sends)).map(({ code }) => code))
  const log = readFileSync(logPath, 'utf8')
  assert.deepEqual([...codes], [0], log)
  assert.match(log, /open file limit of 300 allows at most 150 clients/)
})
