/**
 * A new operator with three empty servers, who types what the manual says and nothing else.
 * The servers run systemd, so the units count, too.
 */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { eventually } from '../harness/eventually.ts'
import { Operator } from './operator.ts'
import { commandsOf } from './page.ts'
import { noSystemd, type SystemdServer } from './systemd-server.ts'

const MAINTENANCE = 'maintenance.md'
const INSTALL_COPY = 'package/bin/ringledger install /root/copy'
/** What `configure --data-dir` would have written, and a link as operators make them. */
const MOVE_HOME = `systemctl stop ringledger-broker ringledger-namesrv
mkdir -m 700 /home/data && mv /var/lib/ringledger/* /home/data && ln -s /home/data /data
sed -i s,/var/lib/ringledger,/home/data, /etc/ringledger/namesrv.conf
sed -i s,/var/lib/ringledger,/data, /etc/ringledger/broker.conf
/opt/ringledger/bin/ringledger install`
/** Prints the serial number of the certificate at $1:$2, if the CA in $3 has signed it. */
const SERIAL = `serial() {
  openssl s_client -connect "$1:$2" -CAfile "/etc/ringledger/tls/$3" -verify_return_error \\
    -cert /etc/ringledger/tls/peer.pem -key /etc/ringledger/tls/peer.key </dev/null 2>/dev/null |
    openssl x509 -noout -serial
}`
/** Without TLS, through the local relay. */
const APPLICATION = `
import { connect } from 'ringledger/messaging'
const credentials = { accessKey: 'shop', secretKey: 'a secret' }
const client = await connect({ nameServers: '127.0.0.1:9876', credentials })
await client.topic('orders').send(Buffer.from('relayed'))
await client.close()`

const skip = noSystemd()
/**
 * The steps of grow.md wait for minutes until clients have new routes: a long run, with GROW=true.
 */
const growing = process.env.GROW === 'true' ? it : () => {}

describe('three servers, by the page alone', { skip }, () => {
  const operator = new Operator()
  const { type, administer, carry, newServer, well } = operator
  let servers: SystemdServer[] = []
  /** The operator's own machine, and later the host of an application. */
  let desk: SystemdServer

  before(async () => {
    await operator.boot()
    ;({ desk, servers } = operator)
  })

  after(() => operator.remove())

  const readAll = async (server) => {
    const said = await administer(server, 'mqadmin consumeMessage -t orders')
    return [...said.matchAll(/ (message-\d)$/gm)].map(([, body]) => body).sort()
  }

  it('gets from the tarball to a checked failover with the commands of the page', async () => {
    await operator.followPage((commands) => commands.replace('-p hello', '-p message-1'))
    assert.deepEqual(await readAll(servers[2]), ['message-1'])
  })

  it('requires TLS on every port but that for metrics, and a signature or a token', async () => {
    for (const server of servers) {
      const sockets = await type(server, 'ss -Hltnp | grep -v " 127\\." | grep -v systemd')
      const ports = [...sockets.matchAll(/:(\d+) /g)].map(([, port]) => Number(port))
      assert.deepEqual(new Set(ports), new Set([5557, 9876, 10909, 10911, 40911]))
      const scrape = `curl -qsi --noproxy '*' http://${server.address}:5557/metrics`
      assert.match(await type(server, scrape), /^HTTP\S+ 401 /)
      for (const port of ports.filter((one) => one !== 5557)) {
        const authority = port === 40911 ? 'peer-ca.pem' : 'ca.pem'
        await type(server, `${SERIAL}\nserial ${server.address} ${port} ${authority}`)
      }
      const folders = '/etc/ringledger /opt/ringledger /root/package'
      const keys = await type(server, `find ${folders} -name '*.key' -printf '%m %f\\n'`)
      const expected = ['600 client.key', '600 peer.key', '600 server.key']
      assert.deepEqual(new Set(keys.trim().split('\n')), new Set(expected))
    }
    for (const [without, command] of [
      ['JAVA_OPT', 'topicList'],
      ['JAVA_OPT', 'brokerStatus -b 10.0.0.11:10911'],
      ['ROCKETMQ_ACCESS_KEY ROCKETMQ_SECRET_KEY', 'sendMessage -t orders -p unsigned'],
    ]) {
      await administer(servers[1], `unset ${without}\nif mqadmin ${command}; then exit 1; fi`)
    }
  })

  it('renews the certificates without a restart, and keeps edited settings', async () => {
    const pids = (server) => type(server, "systemctl show -p MainPID 'ringledger-*' | sort")
    await type(desk, commandsOf('tls.md', 'Certificate renewal')[0])
    const serialOf = (name) => type(desk, `openssl x509 -noout -serial -in cluster/tls/${name}`)
    const [ofServer, ofPeer] = [await serialOf('server.pem'), await serialOf('peer.pem')]
    await type(servers[0], "echo '# Edited.' >> /etc/ringledger/broker.conf")
    for (const server of servers) {
      const before = await pids(server)
      carry(desk, '/root/cluster', server, '/root/cluster')
      await type(server, 'package/bin/ringledger install cluster')
      const look = async () => {
        const ports = ['9876 ca.pem', '10911 ca.pem', '40911 peer-ca.pem']
        const lines = ports.map((port) => `serial ${server.address} ${port}`)
        const said = await type(server, [SERIAL, ...lines].join('\n'))
        return said === ofServer + ofServer + ofPeer || undefined
      }
      await eventually(look, { what: 'the new certificates', pauseMs: 500 })
      assert.equal(await pids(server), before)
    }
    await type(servers[0], 'grep Edited /etc/ringledger/broker.conf')
  })

  it("serves an application's host with the folder for clients", async () => {
    assert.match(
      await type(desk, 'package/bin/ringledger install cluster/client'),
      /127.0.0.1:9876/,
    )
    const [options] = commandsOf('tls.md', 'Clients')
    const send =
      "ROCKETMQ_ACCESS_KEY=shop ROCKETMQ_SECRET_KEY='a secret' package/bin/mqadmin sendMessage -t orders"
    await type(desk, `JAVA_OPT='${options.trim()}' ${send} -p direct -n 10.0.0.11:9876`)
    await type(desk, `cd package && node --input-type=module <<'END'${APPLICATION}\nEND`)
    const read = await administer(servers[0], 'mqadmin consumeMessage -t orders')
    for (const body of [/ direct$/m, / relayed$/m]) assert.match(read, body)
  })

  it('adds a gateway for SQS clients to a host', async () => {
    const [server] = servers
    const hosts = servers.map(({ address }) => address).join(' ')
    await type(desk, `package/bin/ringledger configure --tls --sqs --dir with-sqs ${hosts}`)
    await type(desk, 'cp -r cluster copy && cp with-sqs/sqs.env copy')
    carry(desk, '/root/copy', server, '/root/with-sqs')
    assert.match(await type(server, 'package/bin/ringledger install with-sqs'), /ringledger-sqs/)
    const signed = '--aws-sigv4 aws:amz:any:sqs -u "$ROCKETMQ_ACCESS_KEY:$ROCKETMQ_SECRET_KEY"'
    const curl = `curl -sS --cacert /etc/ringledger/tls/ca.pem https://${server.address}:9324`
    const ask = (words) => administer(server, `${curl}${words} ${signed}`)
    const create = async () =>
      /<QueueUrl>/.test(await ask('/ -d Action=CreateQueue -d QueueName=jobs')) || undefined
    await eventually(create, { what: 'that the gateway has reached the cluster', pauseMs: 500 })
    assert.match(
      await ask('/000000000000/jobs -d Action=SendMessage -d MessageBody=job'),
      /<MessageId>/,
    )
    assert.match(await administer(server, 'mqadmin consumeMessage -t jobs'), / job$/m)
    assert.match(
      await type(server, `${curl}/ -d Action=ListQueues`),
      /<Code>MissingAuthenticationToken</,
    )
    await type(server, 'systemctl disable --now ringledger-sqs && rm /etc/ringledger/sqs.env')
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
    const [start] = commandsOf('grow.md', 'Three more servers')
    const server = await newServer('n3', '10.0.0.15')
    context.after(() => server.remove())
    carry(desk, '/root/package', server, '/root/package')
    carry(servers[0], '/etc/ringledger', server, '/etc/ringledger')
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

  it('goes back to a backup', async () => {
    const [save, restore] = commandsOf(MAINTENANCE, 'Backup')
    await administer(servers[1], save)
    await administer(servers[0], 'mqadmin sendMessage -t orders -p message-2')
    servers[1].copyOut('/root/backup', join(operator.directory, 'backup'))
    for (const server of servers) {
      if (server !== servers[1]) server.copyIn(join(operator.directory, 'backup'), '/root/backup')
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
    const [move] = commandsOf(MAINTENANCE, 'A lost server')
    const lost = servers[2]
    servers[2] = await newServer('new', '10.0.0.14')
    await lost.remove()
    carry(desk, '/root/package', servers[2], '/root/package')
    carry(servers[0], '/etc/ringledger', servers[2], '/root/copy')
    for (const server of servers.slice(0, 2)) await type(server, move)
    await type(servers[2], move.replace('/etc/ringledger', '/root/copy'))
    await type(servers[2], INSTALL_COPY)
    const [restart] = commandsOf(MAINTENANCE, 'Restart and upgrade')
    for (const server of servers.slice(0, 2)) await administer(server, restart)
    await well(servers[2])
  })

  it('keeps the data below /home, also through a link, if the settings say so', async () => {
    const [server] = servers
    await type(server, MOVE_HOME)
    await well(server)
    await administer(server, 'mqadmin updateKvConfig -s space -k key -v value')
    await type(server, 'grep -q value /home/data/namesrv/kvConfig.json')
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
