import assert from 'node:assert/strict'
import {
  appendFileSync,
  cpSync,
  lstatSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, dirname, join } from 'node:path'
import { test } from 'node:test'
import { systemEnvironment } from '@ringledger/config/environment'
import { runConfigure } from '../configure/configure.ts'
import { renewedFiles } from '../configure/tls-files.ts'
import { runInstall } from './install.ts'

const HOSTS = ['10.0.0.11', '10.0.0.12', '10.0.0.13']
const UNITS = new URL('../../../../../deploy/systemd', import.meta.url)
const SYSTEM = 'root/etc/systemd/system'

function write(path, text) {
  mkdirSync(dirname(path), { recursive: true })
  writeFileSync(path, text)
}

function writePackage(directory, version) {
  write(join(directory, 'package.json'), JSON.stringify({ version }))
  write(join(directory, 'dist/commit.txt'), '')
  write(join(directory, 'node_modules/library.js'), '')
  cpSync(UNITS, join(directory, 'deploy/systemd'), { recursive: true })
}

const lookUp = (name) => (name === 'ns.example' ? ['10.0.0.31'] : [])

/** A host in a directory, on which commands are only recorded. */
function setUp(context, options = {}) {
  const parent = mkdtempSync(join(tmpdir(), 'install-'))
  context.after(() => rmSync(parent, { recursive: true }))
  const at = (name) => join(parent, name)
  const configure = (name, more) => {
    const { mock } = context.mock.method(process.stdout, 'write', () => true)
    const code = runConfigure(more.renew ? [] : HOSTS, {
      dir: at(name),
      cluster: 'C',
      group: 'broker-a',
      ...more,
    })
    mock.restore()
    assert.equal(code, 0)
  }
  configure('cluster', options)
  writePackage(at('package'), '1.0.0')
  mkdirSync(at('root/run/systemd/system'), { recursive: true })
  const install = async ({
    folder = 'cluster',
    address = HOSTS[0],
    dryRun,
    fails,
    nodeProblem = '',
    ...more
  } = {}) => {
    const [said, commands] = [[], []]
    let nowMs = 0
    const { mock } = context.mock.method(process.stderr, 'write', (text) => said.push(text))
    const code = await runInstall(
      at(folder),
      { dryRun },
      {
        root: at('root'),
        packageDirectory: at('package'),
        isSuperuser: true,
        environment: { ...systemEnvironment(), hostName: 'here', addresses: [address], lookUp },
        run(words) {
          if (words[0] === 'node') return { isOk: nodeProblem === '', output: nodeProblem }
          if (words[0] === 'id') return { isOk: false, output: '' }
          commands.push(words)
          return { isOk: words[0] !== fails, output: `output of ${words[0]}` }
        },
        accepts: async () => true,
        monotonicMs: () => nowMs,
        pause: async (durationMs) => void (nowMs += durationMs),
        say: (line) => said.push(line),
        ...more,
      },
    )
    mock.restore()
    const units = commands.find(([, verb]) => verb === 'enable')?.slice(3) ?? []
    for (const unit of units) assert.ok(lstatSync(at(`${SYSTEM}/${unit}`)).isFile(), unit)
    return {
      code,
      commands,
      said: said.join('\n'),
      units: units.map((unit) => basename(unit, '.service').slice(11)),
    }
  }
  return { at, configure, install, installed: (name) => at(`root/etc/ringledger/${name}`) }
}

test('a host gets the units of its roles', async (context) => {
  const apart = { nameServers: ['ns.example'] }
  const relayed = { tls: true, relay: ['10.0.0.21'] }
  for (const [options, given, units] of [
    [{}, {}, ['namesrv', 'broker']],
    [{ groups: 3 }, {}, ['namesrv', 'broker']],
    [{ sqs: true }, {}, ['namesrv', 'broker', 'sqs']],
    [{ ...apart, sqs: true }, { address: '10.0.0.31' }, ['namesrv']],
    [apart, {}, ['broker']],
    [apart, { address: '10.0.0.31' }, ['namesrv']],
    [{ relay: ['10.0.0.21'] }, {}, ['namesrv', 'broker']],
    [relayed, { folder: 'cluster/relay', address: '10.0.0.21' }, ['relay']],
    [relayed, { folder: 'cluster/client', address: '10.0.0.99' }, ['relay']],
  ]) {
    const result = await setUp(context, options).install(given)
    assert.deepEqual([result.code, result.units], [0, units], result.said)
    assert.match(result.said, /^Next: /m)
  }
})

test('a dry run prints the steps of a real one, and takes none', async (context) => {
  const { at, install, installed } = setUp(context, { tls: true, dataDir: ['/mnt/a'] })
  const dry = await install({ dryRun: true, isSuperuser: false })
  assert.deepEqual([dry.code, dry.commands, readdirSync(at('root'))], [0, [], ['run']])
  const { said, commands } = await install()
  assert.ok(said.startsWith(dry.said.replace(/Nothing has changed.*/, '')))
  assert.deepEqual(commands[0], ['useradd', '--system', 'ringledger'])
  assert.deepEqual(readdirSync(installed('')), ['admin.env', 'broker.conf', 'namesrv.conf', 'tls'])
  assert.equal(statSync(installed('tls/peer.key')).mode & 0o777, 0o600)
})

test('both servers can write to their data directory, also below /home', async (context) => {
  const { at, install, installed } = setUp(context, { dataDir: ['/home/a 100%'] })
  const logs = 'storePathCommitLog=/home/a 100%/store/log\nstorePathDLedgerCommitLog=/mnt/raft\n'
  appendFileSync(at('cluster/broker.conf'), logs)
  const { commands } = await install()
  assert.match(readFileSync(installed('namesrv.conf'), 'utf8'), /=\/home\/a 100%\/namesrv\//)
  assert.deepEqual(
    commands.filter(([program]) => program === 'install').map((words) => words.at(-1)),
    ['home/a 100%/namesrv', 'home/a 100%/store', 'mnt/raft'].map((path) => at(`root/${path}`)),
  )
  for (const [unit, list] of [
    ['namesrv', '"/home/a 100%%/namesrv"'],
    ['broker', '"/home/a 100%%/store" "/mnt/raft"'],
  ]) {
    const text = readFileSync(at(`${SYSTEM}/ringledger-${unit}.service.d/stores.conf`), 'utf8')
    assert.deepEqual(text.match(/^\w+=.*/gm), [
      `RequiresMountsFor=${list}`,
      'ProtectHome=tmpfs',
      `BindPaths=${list}`,
    ])
  }
})

test("units are copies that follow the package and replace 0.7.0's links, but not the operator's", async (context) => {
  const { at, install } = setUp(context)
  const [broker, nameServer] = ['broker', 'namesrv'].map((name) => `ringledger-${name}.service`)
  write(at(`${SYSTEM}/${nameServer}`), '# Mine.\n')
  symlinkSync(`/opt/ringledger/deploy/systemd/${broker}`, at(`${SYSTEM}/${broker}`))
  await install()
  appendFileSync(at(`package/deploy/systemd/${broker}`), '# New.\n')
  const { said } = await install()
  const text = readFileSync(at(`${SYSTEM}/${broker}`), 'utf8')
  assert.match(text, /^RequiresMountsFor=\/opt\/ringledger$.*# New\.\n$/ms)
  assert.equal(readFileSync(at(`${SYSTEM}/${nameServer}`), 'utf8'), '# Mine.\n')
  assert.deepEqual(said.match(/^Kept your own \S+/gm), [
    `Kept your own /etc/systemd/system/${nameServer}.`,
  ])
})

test('replicas that are still starting are not reported as missing', async (context) => {
  let probeCount = 0
  const { said } = await setUp(context).install({ accepts: async () => ++probeCount > 9 })
  assert.match(said, /^Next: create users/m)
})

test('a repetition keeps settings and the package, and takes only newer certificates', async (context) => {
  const { at, install, installed } = setUp(context, { tls: true })
  await install()
  writePackage(at('root/opt/ringledger'), '1.0.0')
  appendFileSync(installed('broker.conf'), '# Edited.\n')
  cpSync(at('cluster'), at('old'), { recursive: true })
  const renewed = renewedFiles(at('cluster'), at('cluster-ca'), [], Date.now() + 60_000)
  for (const [name, text] of renewed) write(at(`cluster/${name}`), text)
  for (const folder of ['cluster', 'old']) {
    const { code, said, commands } = await install({ folder })
    assert.equal(code, 0)
    assert.match(said, /^Kept \/etc\/ringledger\/broker.conf/m)
    assert.doesNotMatch(commands.join(' '), /\b(cp|mv|restart),/)
    assert.match(readFileSync(installed('broker.conf'), 'utf8'), /Edited/)
    for (const [name, text] of renewed) assert.equal(readFileSync(installed(name), 'utf8'), text)
  }
})

test('the last lines say what is missing', async (context) => {
  const { install } = setUp(context, { loadBalancer: '10.0.0.10' })
  const first = await install({ accepts: async ({ host }) => host === HOSTS[1] })
  assert.match(
    first.said,
    /need HAProxy.*\nWaiting.*\nNext: install on the other hosts.* at 10.0.0.13:10911;/,
  )
  const witnessed = await setUp(context, { witness: ['n2'] }).install({
    accepts: async () => false,
  })
  assert.match(witnessed.said, /at 10.0.0.12:10911, 10.0.0.13:40911;/)
  const upgraded = await install({ folder: 'root/etc/ringledger' })
  assert.match(upgraded.said, /output of runuser$/)
  const unready = await install({ fails: 'runuser' })
  assert.match(unready.said, /output of runuser\n.*the cluster is not ready/)
  const failed = await install({ fails: 'systemctl' })
  assert.equal(failed.code, 1)
  assert.match(failed.said, /failed: output of systemctl.*repeat this command/s)
})

test('what cannot work is rejected before the first step', async (context) => {
  const elsewhere = async ({ configure, install }) => {
    configure('other', { tls: true })
    await install({ folder: 'other' })
  }
  for (const [given, reason, prepare] of [
    [{ isSuperuser: false }, /as root/],
    [{ folder: 'nothing' }, /is not a directory/],
    [{ folder: 'package' }, /has no files for this host/],
    [{ folder: '.' }, /is the key of a CA/],
    [{ address: '10.0.0.99' }, /are for 10.0.0.11, .* this host is here with 10.0.0.99/],
    [{ nodeProblem: 'it is too old' }, /Node.js in \/usr\/bin .*: it is too old/],
    [{}, /does not run systemd/, ({ at }) => rmSync(at('root/run'), { recursive: true })],
    [{}, /not an unpacked tarball/, ({ at }) => write(at('package/pnpm-lock.yaml'), '')],
    [
      {},
      /has release 0.9.0, and this is 1.0.0/,
      ({ at }) => writePackage(at('root/opt/ringledger'), '0.9.0'),
    ],
    [
      {},
      /cannot reach \/root\/log/,
      ({ at }) => appendFileSync(at('cluster/broker.conf'), 'storePathCommitLog=/root/log\n'),
    ],
    [{}, /belongs to another cluster/, elsewhere],
    [{ folder: 'cluster/client' }, /add --listen/, ({ install }) => install()],
  ]) {
    const host = setUp(context, { tls: true })
    await prepare?.(host)
    const before = readdirSync(host.at('root'), { recursive: true })
    const { code, said, commands } = await host.install(given)
    assert.match(said, reason)
    assert.deepEqual([code, commands], [1, []])
    assert.deepEqual(readdirSync(host.at('root'), { recursive: true }), before)
  }
})
