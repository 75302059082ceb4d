import assert from 'node:assert/strict'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { LedgerError } from '@ringledger/base'
import { makeSelfSigned } from '@ringledger/network'
import { runLedger } from '../main-fake.ts'
import { startLedgerServer } from '../server/ledger-server.ts'
import { serverTlsOf } from './tls-options.ts'

const isRejected = (error: unknown): boolean =>
  error instanceof LedgerError && error.code === 'BAD_CONFIG'

test('options that promise more than they keep are rejected', () => {
  assert.throws(() => serverTlsOf({ tls: 'disabled', tlsCert: 'a.pem' }), isRejected)
  assert.throws(() => serverTlsOf({ tls: 'permissive', tlsTrust: 'ca.pem' }), isRejected)
  const { selfSigned, clientCertificate } = serverTlsOf({ tls: 'permissive' })
  assert.deepEqual([selfSigned, clientCertificate], [true, 'none'])
})

test('a server that demands certificates serves only clients with one', async (context) => {
  const directory = mkdtempSync(join(tmpdir(), 'ledger-tls-'))
  context.after(() => rmSync(directory, { recursive: true }))
  const [server, client, stranger] = ['server', 'client', 'stranger'].map((name) => {
    const { cert, key } = makeSelfSigned(name)
    const [certPath, keyPath] = [join(directory, `${name}.pem`), join(directory, `${name}.key`)]
    writeFileSync(certPath, cert)
    writeFileSync(keyPath, key)
    return { certPath, keyPath }
  }) as [TlsPaths, TlsPaths, TlsPaths]
  const tls = {
    tls: 'enforcing',
    tlsCert: server.certPath,
    tlsKey: server.keyPath,
    tlsTrust: client.certPath,
  } as const
  const start = (options: Parameters<typeof serverTlsOf>[0]) =>
    startLedgerServer({
      ledger: { directory: join(directory, 'store'), group: 'g', selfId: 'n0' },
      clients: [{ id: 'n0', host: '127.0.0.1', port: 0 }],
      tls: serverTlsOf(options),
      log: () => {},
    })
  await assert.rejects(start({ ...tls, tlsKey: client.keyPath }), /key does not belong/)
  const running = await start(tls)
  context.after(() => running.close())

  const where = ['--group', 'g', '--clients', `n0-127.0.0.1:${running.clientPort}`]
  const append = (...options: string[]) =>
    runLedger(['append', 'hello', ...where, '--timeout', '1000', ...options])
  const showing = ({ certPath, keyPath }: TlsPaths) => [
    '--tls-cert',
    certPath,
    '--tls-key',
    keyPath,
  ]
  const trusting = ['--tls-trust', server.certPath]
  assert.match((await append()).err, /the server may require TLS \(--tls\)/)
  assert.match((await append('--tls')).err, /is not trusted.*--tls-trust/)
  for (const wrong of [['--tls-insecure'], [...trusting, ...showing(stranger)]]) {
    assert.match(
      (await append(...wrong)).err,
      /the server may require a trusted client certificate/,
    )
  }
  const elsewhere = await append('--tls-trust', stranger.certPath, ...showing(client))
  assert.match(elsewhere.err, /self-signed certificate/)
  assert.equal((await append('--tls-trust', join(directory, 'none.pem'))).code, 64)
  const done = await append(...trusting, ...showing(client))
  assert.deepEqual([done.code, done.err], [0, ''])
  // Index 0 opens the term: nothing of the rejected ones is in the log.
  assert.match(done.out, /^index 1 /)
})

interface TlsPaths {
  readonly certPath: string
  readonly keyPath: string
}
