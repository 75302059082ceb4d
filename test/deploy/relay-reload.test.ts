/** `systemctl reload ringledger-relay` on a server with systemd, while a producer sends. */
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { eventually } from '../harness/eventually.ts'
import { packTarball } from '../pack/tarball.ts'
import { DrivenClient } from './deployment.ts'
import { Network } from './namespaces.ts'
import { noSystemd, SystemdServer } from './systemd-server.ts'

const HOST = '10.0.0.11'
const UNIT = 'ringledger-relay'
const ENV = '/etc/ringledger/relay.env'
const INSTALL = `
  tar -xzf package.tgz && mkdir relay
  echo "NAMESRV_ADDR=${HOST}:9876" > relay/relay.env
  echo "RELAY_OPTIONS='-b a --listen ${HOST}:10901 --metrics ${HOST}:5556'" >> relay/relay.env
  printf '%s\\n' brokerName=a brokerIP1=${HOST} namesrvAddr=${HOST}:9876 \\
    groupAddress=${HOST}:10901 groupListenPort=10905 enableDLegerCommitLog=true dLegerGroup=a \\
    allowAnonymous=true dLegerSelfId=n0 dLegerPeers=n0-${HOST}:40911 \\
    storePathRootDir=/var/lib/ringledger/a > broker.conf
  systemd-run --setenv HOME=/root /root/package/bin/mqnamesrv allowAnonymous=true
  systemd-run --setenv HOME=/root /root/package/bin/mqbroker -c /root/broker.conf
  package/bin/ringledger install relay`

test('a reload fails no send, and a successor that cannot serve replaces nothing', {
  skip: noSystemd(),
}, async (context) => {
  const directory = mkdtempSync(join(tmpdir(), 'relay-reload-'))
  const network = new Network()
  const server = new SystemdServer(network, 'n0', HOST, directory)
  let producer: DrivenClient | undefined
  context.after(async () => {
    await producer?.end()
    await server.remove()
    network.remove()
    rmSync(directory, { recursive: true, force: true })
  })
  const type = async (commands: string): Promise<string> => {
    const { code, stdout, stderr } = await server.run(`set -e\n${commands}`)
    const log = code === 0 ? '' : (await server.run('journalctl --no-pager --lines 60')).stdout
    assert.equal(code, 0, `${commands}\n${stdout}${stderr}${log}`)
    return stdout.trim()
  }
  const show = (property: string) => type(`systemctl show --value -p ${property} ${UNIT}`)
  const tarball = await packTarball(directory)
  await server.boot()
  server.copyIn(tarball, '/root/package.tgz')
  await type(INSTALL)
  const topic = `package/bin/mqadmin updateTopic -n ${HOST}:9876 -c DefaultCluster -t T`
  await eventually(() => type(topic), { what: 'the topic', pauseMs: 500 })
  await eventually(() => type(`journalctl -u ${UNIT} | grep 'leader of a is ${HOST}'`), {
    what: 'the relay finds the leader',
  })
  const program = [process.execPath, join(import.meta.dirname, 'client.ts'), 'steady']
  const line = [...network.on('n0'), ...program, `${HOST}:10901`, 'T']
  producer = new DrivenClient(line, join(directory, 'producer.log'))
  await producer.request('more 100')

  for (let count = 0; count < 2; count++) {
    const before = await show('MainPID')
    await type(`systemctl reload ${UNIT}`)
    await eventually(() => type(`test ! -e /proc/${before}`), { what: 'the predecessor exits' })
    assert.notEqual(await show('MainPID'), before)
    assert.deepEqual(await producer.request('more 100'), { failed: 0 })
  }

  const pid = await show('MainPID')
  await type(`cp ${ENV} good.env && sed -i 's/:9876/:9877/' ${ENV} && ! systemctl reload ${UNIT}`)
  await type(`cat good.env > ${ENV}`)
  assert.deepEqual([await show('MainPID'), await show('NRestarts')], [pid, '0'])
  assert.deepEqual(await producer.request('more 100'), { failed: 0 })

  await type(`kill -KILL ${pid}`)
  await eventually(async () => (await show('NRestarts')) === '1' || undefined, {
    what: 'systemd restarts the successor',
  })
})
