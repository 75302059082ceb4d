import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { test } from 'node:test'
import { machineProcesses, serversIn } from './server-processes.ts'

const BROKER = '/opt/a/cli/bin/mqbroker.mjs'

function running(pid: number, words: string, parentPid = 1) {
  return { pid, parentPid, words: words.split(' '), directory: '/etc/mq' }
}

test('servers are found by the file that they run, and told apart by their configuration', () => {
  const all = [
    running(10, `node ${BROKER} -c n0.conf`),
    running(11, `node ${BROKER} -n 127.0.0.1:9876 --configFile=/etc/mq/n1.conf`),
    running(12, `node ${BROKER}`),
    running(13, `node ${BROKER} -c a.conf -c b.conf`),
    running(20, 'node /opt/b/cli/bin/mqbroker.mjs -c n0.conf'),
    running(21, `node /opt/a/cli/bin/mqnamesrv.mjs`),
    running(22, `vi ${BROKER}.txt`),
  ]
  const pids = (configFile?: string) => serversIn(all, BROKER, configFile).map(({ pid }) => pid)
  assert.deepEqual(pids(), [10, 11, 12, 13])
  assert.deepEqual(pids('/etc/mq/n0.conf'), [10])
  assert.deepEqual(pids('/etc/mq/n1.conf'), [11])
  assert.deepEqual(pids('/etc/mq/b.conf'), [13])
  assert.deepEqual(pids('/etc/mq/n2.conf'), [])
})

test('a wrapper that has started a server is no server', () => {
  const all = [running(10, `sudo node ${BROKER}`), running(11, `/x/node ${BROKER}`, 10)]
  assert.deepEqual(
    serversIn(all, BROKER).map(({ pid }) => pid),
    [11],
  )
})

test('processes of this machine are listed with their words and parents', async () => {
  const args = ['-e', 'process.stdin.resume(); console.log("up")', 'one of mine']
  const child = spawn(process.execPath, args, { stdio: ['pipe', 'pipe', 'ignore'] })
  await once(child.stdout, 'data')
  const found = machineProcesses().find(({ pid }) => pid === child.pid)
  child.stdin.end()
  assert.equal(found?.parentPid, process.pid)
  assert.equal(found.words.slice(-3).join(' '), args.join(' '))
})
