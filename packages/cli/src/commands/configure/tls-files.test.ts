import assert from 'node:assert/strict'
import { X509Certificate } from 'node:crypto'
import {
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { expiryOf, hostsOf, issue, makeAuthority } from './certificate-authority.ts'
import { runConfigure } from './configure.ts'
import { renewedFiles } from './tls-files.ts'

const HOSTS = ['10.0.0.11', 'mq2.example', '10.0.0.13']
const DAY_MS = 86_400_000
const [SERVER_AUTH, CLIENT_AUTH] = ['1.3.6.1.5.5.7.3.1', '1.3.6.1.5.5.7.3.2']

function scratch(context) {
  const parent = mkdtempSync(join(tmpdir(), 'tls-files-'))
  context.after(() => rmSync(parent, { recursive: true }))
  const run = (hosts, options, exitCode = 0) => {
    const { mock } = context.mock.method(
      process[exitCode ? 'stderr' : 'stdout'],
      'write',
      () => true,
    )
    const all = { dir: join(parent, 'c'), cluster: 'C', group: 'broker-a', ...options }
    const code = runConfigure(hosts, all)
    mock.restore()
    assert.equal(code, exitCode)
    return mock.calls.map((call) => call.arguments[0]).join('')
  }
  const read = (name) => readFileSync(join(parent, name), 'utf8')
  const files = () =>
    readdirSync(parent, { recursive: true })
      .filter((name) => statSync(join(parent, name)).isFile())
      .sort()
  return { parent, run, read, files, certificate: (name) => new X509Certificate(read(name)) }
}

test('keys are private, and neither hosts nor clients get a key that is not theirs', (context) => {
  const { parent, run, read, files } = scratch(context)
  run(HOSTS, { tls: true, relay: ['10.0.0.21'] })
  const keys = files().filter((name) => read(name).includes('PRIVATE KEY'))
  assert.deepEqual(keys, [
    'c-ca/ca.key',
    'c-ca/peer-ca.key',
    'c/relay/tls/client.key',
    'c/relay/tls/server.key',
    'c/tls/client.key',
    'c/tls/peer.key',
    'c/tls/server.key',
  ])
  for (const name of keys) assert.equal(statSync(join(parent, name)).mode & 0o777, 0o600, name)
  for (const folder of ['c', 'c/client', 'c/relay']) {
    for (const [, name] of read(`${folder}/tls/tls.properties`).matchAll(
      /=\/etc\/ringledger(.*)/g,
    )) {
      assert.ok(existsSync(join(parent, folder, name)), `${folder}${name}`)
    }
  }
  assert.match(read('c/broker.conf'), /^tls.server.mode=enforcing\ntls.peer.mode=enforcing$/m)
  assert.match(read('c/namesrv.conf'), /^tls.server.mode=enforcing$/m)
  assert.match(read('c/relay/relay.env'), /tls.server.mode=enforcing'/)
})

test('each certificate has its own uses and names, and only replicas share a CA', (context) => {
  const { run, read, certificate } = scratch(context)
  run(HOSTS, { tls: true, loadBalancer: 'mq.example', nameServers: ['fd00::1'] })
  for (const [name, issuer, uses] of [
    ['server', 'ca', [SERVER_AUTH]],
    ['client', 'ca', [CLIENT_AUTH]],
    ['peer', 'peer-ca', [SERVER_AUTH, CLIENT_AUTH]],
  ]) {
    const one = certificate(`c/tls/${name}.pem`)
    const signers = ['ca', 'peer-ca'].filter((ca) =>
      one.verify(certificate(`c/tls/${ca}.pem`).publicKey),
    )
    assert.deepEqual([signers, one.keyUsage, one.ca], [[issuer], uses, false])
    assert.ok(one.checkIssued(certificate(`c/tls/${issuer}.pem`)))
  }
  assert.deepEqual(hostsOf(read('c/tls/server.pem')), [...HOSTS, 'fd00::1', 'mq.example'])
  assert.ok(certificate('c/tls/server.pem').checkIP('fd00::1'))
})

test('a renewal replaces only certificates and keys, and adds hosts', (context) => {
  const { run, read, files, certificate } = scratch(context)
  run(HOSTS, { tls: true, relay: ['10.0.0.21'] })
  const before = new Map(files().map((name) => [name, read(name)]))
  run(['10.0.0.14', HOSTS[0]], { renew: true })
  for (const name of files()) {
    assert.equal(read(name) !== before.get(name), /(server|client|peer)\.\w+$/.test(name), name)
  }
  assert.deepEqual(hostsOf(read('c/tls/server.pem')), [...HOSTS, '10.0.0.14'])
  assert.ok(certificate('c/relay/tls/server.pem').checkIP('10.0.0.21'))
  assert.ok(certificate('c/tls/peer.pem').verify(certificate('c/tls/peer-ca.pem').publicKey))
})

test('no certificate outlives its CA, also after 2049', (context) => {
  const nowMs = Date.UTC(2040, 0, 1)
  const authority = makeAuthority('CA', nowMs)
  const end = expiryOf(authority.cert)
  assert.equal(end.getUTCFullYear(), 2059)
  const late = issue(authority, { name: 'late', uses: ['server'] }, end.getTime() - DAY_MS)
  assert.deepEqual(expiryOf(late.cert), end)
  const { parent, run } = scratch(context)
  run(HOSTS, { tls: true })
  const laterMs = Date.now() + 21 * 365 * DAY_MS
  assert.throws(() => renewedFiles(join(parent, 'c'), join(parent, 'c-ca'), [], laterMs), /expired/)
})

test('a standby site gets the certificates of the primary site', (context) => {
  const { parent, run, read } = scratch(context)
  run(HOSTS, { tls: true, site: 'east', standby: ['10.1.0.11'], standbySite: 'west' })
  run(['10.2.0.11'], {
    standbyOf: join(parent, 'c/east'),
    site: 'south',
    dir: join(parent, 'south'),
  })
  assert.ok(hostsOf(read('c/east/tls/server.pem')).includes('10.1.0.11'))
  for (const site of ['c/west', 'south']) {
    assert.match(read(`${site}/broker.conf`), /^tls.peer.mode=enforcing$/m)
    for (const name of readdirSync(join(parent, 'c/east/tls'))) {
      assert.equal(read(`${site}/tls/${name}`), read(`c/east/tls/${name}`))
    }
  }
})

test('a later standby site is told the renewal that adds its hosts', (context) => {
  const { parent, run, read } = scratch(context)
  run(HOSTS, { tls: true, site: 'east' })
  const dir = join(parent, 'west')
  const said = run(['10.2.0.11'], { standbyOf: join(parent, 'c'), site: 'west', dir })
  assert.ok(said.includes(`configure --renew --dir ${dir} --ca-dir CA_DIRECTORY 10.2.0.11\n`), said)
  run(['10.2.0.11'], { renew: true, dir, caDir: join(parent, 'c-ca') })
  assert.deepEqual(hostsOf(read('west/tls/server.pem')), [...HOSTS, '10.2.0.11'])
})

test('a certificate has an absolute host name without its final dot', (context) => {
  const { run, read } = scratch(context)
  run(['mq1.example.'], { tls: true })
  run(['mq1.example.', 'mq2.example.'], { renew: true })
  assert.deepEqual(hostsOf(read('c/tls/server.pem')), ['mq1.example', 'mq2.example'])
})

test('what cannot work is rejected, and changes no file', (context) => {
  const { parent, run, read, files } = scratch(context)
  const at = (name) => join(parent, name)
  run(HOSTS, { tls: true })
  run(HOSTS, { tls: true, dir: at('other') })
  writeFileSync(at('other-ca/ca.pem'), '')
  writeFileSync(at('other/tls/server.pem'), 'torn')
  const before = files().map(read)
  for (const [hosts, options, reason] of [
    [[], { dir: at('new') }, /name the hosts/],
    [HOSTS, { dir: at('new'), caDir: at('x') }, /--ca-dir needs --tls/],
    [HOSTS, { dir: at('new'), tls: true, caDir: at('new/ca') }, /which every host gets/],
    [HOSTS, { dir: at('new'), tls: true, caDir: at('new') }, /which every host gets/],
    [HOSTS, { dir: at('new'), tls: true, caDir: at('c-ca') }, /ca.key exists.*--ca-dir/],
    [HOSTS, { tls: true, caDir: at('x') }, /broker.conf exists/],
    [[], { renew: true, groups: 3 }, /changes only the certificates/],
    [[], { renew: true, dir: at('new') }, /a folder that configure --tls wrote/],
    [[], { renew: true, caDir: at('x') }, /there is no .*ca.key/],
    [[], { renew: true, caDir: at('other-ca') }, /is not the key of/],
    [[], { renew: true, dir: at('other') }, /server.pem is missing or not in PEM format/],
  ]) {
    assert.match(run(hosts, options, 1), reason)
    assert.deepEqual(files().map(read), before)
  }
})
