/**
 * Where HAProxy sends connections and which ones it keeps, with fake replicas. It runs the Compose
 * file's configuration, which `deploy-files.test.ts` compares with that of `ringledger configure`.
 */
import assert from 'node:assert/strict'
import { EventEmitter, once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createServer as createHttpServer } from 'node:http'
import { connect, createServer, type Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { missingTools } from '../support/external-tools.ts'
import { freePorts } from '../support/ports.ts'
import { ROOT } from '../support/run-command.ts'
import { ServerProcess } from './server-process.ts'

const HOST = '127.0.0.1'
const PROBES = ['/-/leader?follower=404', '/-/ready']
/** The responses to `PROBES`. */
const STATUSES = { leader: [200, 200], follower: [404, 200], lagging: [404, 503], frozen: [] }
/** HAProxy has acted on `fall` probes when it sends the next one. */
const PROBES_UNTIL_SEEN = 9

/** Responds to any bytes with its id. */
async function startReplica(context: TestContext, id: string) {
  let state: keyof typeof STATUSES = 'follower'
  const probed = new EventEmitter()
  const clients = createServer((socket) => {
    socket.on('error', () => {}).on('data', () => socket.write(id))
  })
  const probes = createHttpServer(({ url }, response) => {
    const status = STATUSES[state][PROBES.indexOf(url)]
    if (status !== undefined) response.writeHead(status).end()
    probed.emit(url)
  })
  for (const server of [clients, probes]) {
    await once(server.listen(0, HOST), 'listening')
    context.after(() => void server.close())
  }
  const seenBy = async (probe: string): Promise<void> => {
    for (let count = 0; count < PROBES_UNTIL_SEEN; count++) await once(probed, probe)
  }
  return {
    address: `${HOST}:${clients.address().port} port ${probes.address().port}`,
    /** Resolves when HAProxy has seen the change. */
    async become(next: typeof state): Promise<void> {
      state = next
      await Promise.all(PROBES.map(seenBy))
    },
  }
}

/** Returns the port of the group address. n2 is a witness. */
async function startHaproxy(context: TestContext, addresses: readonly string[]): Promise<number> {
  const [port] = await freePorts(1)
  const directory = mkdtempSync(join(tmpdir(), 'haproxy-'))
  const path = join(directory, 'haproxy.cfg')
  const text = readFileSync(join(ROOT, 'deploy/docker/haproxy.cfg'), 'utf8')
    .replace(/^resolvers .*\n.*/m, '')
    .replace('bind :10901', `bind ${HOST}:${port}`)
    .replace(/broker-(\d):.*/g, (_, at) => addresses[at])
  writeFileSync(path, text)
  const haproxy = new ServerProcess('env', ['WITNESS=n2', 'haproxy', '-db', '-f', path])
  context.after(() => haproxy.stop('SIGKILL').then(() => rmSync(directory, { recursive: true })))
  return port
}

/** The id of the replica at the other end, or `closed`. */
async function replicaOf(socket: Socket): Promise<string> {
  if (socket.destroyed) return 'closed'
  return await new Promise((resolve) => {
    socket.once('data', (id) => resolve(String(id))).once('close', () => resolve('closed'))
    socket.write('?')
  })
}

test('without a leader HAProxy uses ready data replicas, and leaves only a silent one', {
  skip: missingTools('haproxy'),
}, async (context) => {
  const [n0, n1, n2] = await Promise.all(['n0', 'n1', 'n2'].map((id) => startReplica(context, id)))
  const started = n0.become('leader')
  const port = await startHaproxy(context, [n0.address, n1.address, n2.address])
  const open = (): Socket => connect(port, HOST).on('error', () => {})
  const chosen = async () => [
    ...new Set(await Promise.all([open(), open(), open()].map(replicaOf))),
  ]
  await started
  assert.deepEqual(await chosen(), ['n0'])

  await n0.become('frozen')
  assert.deepEqual(await chosen(), ['n1'])
  const forwarded = open()
  assert.equal(await replicaOf(forwarded), 'n1')

  await n1.become('lagging')
  assert.deepEqual(await chosen(), ['closed'])
  assert.equal(await replicaOf(forwarded), 'n1')

  await Promise.all([n0.become('leader'), n1.become('follower')])
  assert.deepEqual(await chosen(), ['n0'])
  assert.equal(await replicaOf(forwarded), 'n1')

  await n1.become('frozen')
  assert.equal(await replicaOf(forwarded), 'closed')
})
