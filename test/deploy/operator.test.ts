/**
 * A new operator with three empty servers, who types what the manual says and nothing else.
 * The servers run systemd, so the units count, too.
 */
import assert from 'node:assert/strict'
import { chmodSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { eventually } from '../harness/eventually.ts'
import { packTarball } from '../pack/tarball.ts'
import { Network } from './namespaces.ts'
import { commandsOf } from './page.ts'
import { noSystemd, SystemdServer } from './systemd-server.ts'

const PAGE = 'three-servers.md'
const MAINTENANCE = 'maintenance.md'
/** `scp -r FROM root@ADDRESS:TO` leaves the files where the test takes them to the other server. */
const SCP = `#!/bin/sh
to=\${3#root@}
mkdir -p "/sent/\${to%%:*}\${to#*:}" && cp -r "$2" "/sent/\${to%%:*}\${to#*:}"
`
const LOG = "journalctl --no-pager --lines 60 --unit 'ringledger-*'"
const WELL = /^The cluster is healthy: 3 brokers respond\.$/m

const skip = noSystemd()
/**
 * The steps of grow.md wait for minutes until clients have new routes: a long run, with GROW=true.
 */
const growing = process.env.GROW === 'true' ? it : () => {}

describe('three servers, by the page alone', { skip }, () => {
  const directory = mkdtempSync(join(tmpdir(), 'operator-'))
  const network = skip === false ? new Network() : undefined
  let tarball = ''
  let servers = []

  before(async () => {
    tarball = await packTarball(directory)
    writeFileSync(join(directory, 'scp'), SCP)
    chmodSync(join(directory, 'scp'), 0o755)
    servers = await Promise.all([0, 1, 2].map((at) => newServer(`n${at}`, `10.0.0.1${at + 1}`)))
  })

  after(async () => {
    await Promise.all(servers.map((server) => server.remove()))
    network?.remove()
    rmSync(directory, { recursive: true, force: true })
  })

  /** A machine with the package in /root, as the page wants it. */
  async function newServer(name, address) {
    const server = new SystemdServer(network, name, address, directory)
    await server.boot()
    server.copyIn(tarball, `/root/${basename(tarball)}`)
    server.copyIn(join(directory, 'scp'), '/usr/local/bin/scp')
    return server
  }

  async function type(server, commands) {
    const { code, stdout, stderr } = await server.run(`set -e\n${commands}`)
    const log = code === 0 ? '' : (await server.run(LOG)).stdout
    assert.equal(code, 0, `${server.name}: ${commands}${stdout}${stderr}${log}`)
    return stdout
  }

  /** What an administrator types after he has loaded the addresses and keys. */
  const administer = (server, commands) => {
    return type(server, `. /etc/ringledger/admin.env\n${commands}`)
  }

  /** Takes what the server has sent to the others. */
  function deliver(from) {
    const sent = join(directory, 'sent')
    from.copyOut('/sent', sent)
    for (const server of servers) {
      if (server !== from) server.copyIn(join(sent, server.address, 'etc'), '/etc')
    }
  }

  /** As the page says: continue when nobody is down or behind. */
  const well = (server) => {
    const look = () =>
      administer(server, 'mqadmin doctor').then((said) => WELL.test(said) || undefined)
    return eventually(look, { what: 'that all is well', pauseMs: 500 })
  }

  const readAll = async (server) => {
    const said = await administer(server, 'mqadmin consumeMessage -t orders')
    return [...said.matchAll(/ (message-\d)$/gm)].map(([, body]) => body).sort()
  }

  it('installs and starts a protected group', async () => {
    const [, unpack, configure, start, look] = commandsOf(PAGE, 'Install')
    for (const server of servers) await type(server, unpack)
    await type(servers[0], configure)
    deliver(servers[0])
    for (const server of servers) await type(server, start)
    await eventually(async () => (WELL.test(await type(servers[1], look)) ? true : undefined), {
      what: 'that all is well',
    })
    const open = await servers[1].run(
      '/opt/ringledger/bin/mqadmin sendMessage -n 10.0.0.11:9876 -t orders -p unsigned',
    )
    assert.notEqual(open.code, 0, open.stdout)
  })

  it('gives a user permissions as documented', async () => {
    await administer(servers[0], commandsOf('security.md', 'Granting permissions')[0])
    const user = 'export ROCKETMQ_ACCESS_KEY=shop ROCKETMQ_SECRET_KEY="a secret"'
    await administer(servers[0], `${user}\nmqadmin sendMessage -t orders -p message-1`)
    assert.deepEqual(await readAll(servers[2]), ['message-1'])
  })

  growing('adds a group to the three servers, and takes it away again', async () => {
    const [file, add, unit, spread] = commandsOf('grow.md', 'Adding a broker group')
    for (const server of servers) await type(server, file)
    // Where the new group will lead. The first one may lead there already.
    await administer(servers[0], 'mqadmin electMaster -bn broker-a -b 3 || true')
    await administer(servers[0], add)
    await eventually(
      async () => {
        const list = await administer(servers[0], 'mqadmin clusterList')
        assert.match(list, /broker-a +0 +10\.0\.0\.12:/)
        assert.match(list, /broker-b +0 +10\.0\.0\.13:/)
        return true
      },
      { what: 'leaders on different servers' },
    )
    for (const server of servers) await type(server, unit)
    assert.match(await administer(servers[1], spread), /broker-b now serves \d+ topic/)
    const [restart] = commandsOf(MAINTENANCE, 'Restart and upgrade')
    await administer(servers[2], restart)
    const members = await administer(servers[0], 'mqadmin clusterList')
    assert.equal(members.match(/broker-b/g)?.length, 3, 'the next start has both')
    const [drain, forget] = commandsOf('grow.md', 'Removing a broker group')
    await administer(servers[0], drain)
    for (const server of servers) await type(server, forget)
    await well(servers[0])
  })

  growing('adds a server with a group of its own', async (context) => {
    const [, unpack] = commandsOf(PAGE, 'Install')
    const [start] = commandsOf('grow.md', 'Three more servers')
    const server = await newServer('n3', '10.0.0.15')
    context.after(() => server.remove())
    await type(server, unpack)
    const settings = join(directory, 'settings-of-first')
    servers[0].copyOut('/etc/ringledger', settings)
    server.copyIn(settings, '/etc/ringledger')
    await type(server, start.replace(/dLegerPeers=n0-\S+'/, "dLegerPeers=n0-10.0.0.15:40911/'"))
    const said = await administer(server, 'mqadmin spread -b broker-d')
    assert.match(said, /broker-d now serves \d+ topic/)
    await administer(servers[0], 'mqadmin drain -b broker-d --stop')
    await well(servers[0])
  })

  it('restarts and upgrades the servers in turn', async () => {
    const [restart, upgrade] = commandsOf(MAINTENANCE, 'Restart and upgrade')
    for (const server of servers) await administer(server, restart)
    await administer(servers[1], upgrade)
    await well(servers[0])
  })

  it('speaks TLS after the steps of its page', async () => {
    const [make] = commandsOf('tls.md', 'Make certificates')
    const [copy, settings] = commandsOf('tls.md', 'Servers')
    await type(servers[0], make)
    const path = join(directory, 'tls.properties')
    writeFileSync(path, settings)
    for (const server of servers) {
      for (const name of ['ca.pem', 'server.pem', 'server.key']) {
        servers[0].copyOut(`/root/${name}`, join(directory, name))
        server.copyIn(join(directory, name), `/root/${name}`)
      }
      await type(server, copy)
      server.copyIn(path, '/etc/rocketmq/tls.properties')
      await type(server, 'systemctl restart ringledger-namesrv ringledger-broker')
      await well(servers[0])
    }
    const said = await administer(servers[0], commandsOf('tls.md', 'Clients')[0])
    assert.equal(said.match(/ true$/gm)?.length, 6)
  })

  it('goes back to a backup', async () => {
    const [save, restore] = commandsOf(MAINTENANCE, 'Backup')
    await administer(servers[1], save)
    await administer(servers[0], 'mqadmin sendMessage -t orders -p message-2')
    servers[1].copyOut('/root/backup', join(directory, 'backup'))
    for (const server of servers) {
      if (server !== servers[1]) server.copyIn(join(directory, 'backup'), '/root/backup')
      await administer(server, restore)
    }
    for (const server of servers) await type(server, 'systemctl start ringledger-broker')
    await well(servers[0])
    assert.deepEqual(await readAll(servers[0]), ['message-1'])
  })

  it('fills an empty disk from the others', async () => {
    const [first, second] = servers
    await second.off()
    second.loseDisk()
    await second.boot()
    await well(first)
    await type(first, 'systemctl stop ringledger-broker')
    const read = await eventually(
      async () => {
        const found = await readAll(second)
        return found.length > 0 ? found : undefined
      },
      { what: 'messages from the two others' },
    )
    assert.deepEqual(read, ['message-1'])
    await type(first, 'systemctl start ringledger-broker')
    await well(second)
  })

  it('replaces a lost server by one with another address', async () => {
    await servers[2].off()
    await administer(servers[0], 'mqadmin sendMessage -t orders -p message-3')
    const [, unpack, , start] = commandsOf(PAGE, 'Install')
    const [move] = commandsOf(MAINTENANCE, 'A lost server')
    const lost = servers[2]
    servers[2] = await newServer('new', '10.0.0.14')
    await lost.remove()
    await type(servers[2], unpack)
    const settings = join(directory, 'settings')
    mkdirSync(settings)
    servers[0].copyOut('/etc/ringledger', settings)
    servers[2].copyIn(settings, '/etc/ringledger')
    for (const server of servers) await type(server, move)
    await type(servers[2], start)
    const [restart] = commandsOf(MAINTENANCE, 'Restart and upgrade')
    for (const server of servers.slice(0, 2)) await administer(server, restart)
    await well(servers[2])
  })

  it('finds everything after all servers were off at once', async () => {
    await Promise.all(servers.map((server) => server.off()))
    await Promise.all(servers.map((server) => server.boot()))
    await well(servers[2])
    assert.deepEqual(await readAll(servers[2]), ['message-1', 'message-3'])
  })

  it('has started every service at the first try', async () => {
    for (const server of servers) {
      const log = await type(server, "journalctl --no-pager --unit 'ringledger-*'")
      assert.match(log, /Started ringledger-broker/)
      assert.doesNotMatch(log, /Scheduled restart job/, server.name)
    }
  })
})
