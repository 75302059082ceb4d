/** The remedy of `certificateEnds`, with a real name server, because TLS is not simulated. */
import assert from 'node:assert/strict'
import { X509Certificate } from 'node:crypto'
import { readFileSync, writeFileSync } from 'node:fs'
import { test } from 'node:test'
import { runAdmin } from '../../../packages/mqadmin/src/cluster-fake.ts'
import { runNameServer } from '../../../packages/name-server/src/index.ts'
import { serverSettings, TestCa } from '../../../packages/network/src/tls/certificates-fake.ts'

/** That breaks the signature, so `mqadmin` must not verify it. */
function backdate(certPath: string): void {
  const { raw } = new X509Certificate(readFileSync(certPath))
  raw.write('2001', raw.indexOf('99991231'))
  writeFileSync(certPath, new X509Certificate(raw).toString())
}

test('certificateEnds: the files are replaced', async (t) => {
  const authority = new TestCa(t)
  const files = authority.sign('server')
  backdate(files.certPath)
  const tls = serverSettings(files)
  const server = await runNameServer({ listenPort: 0, host: '127.0.0.1', tls })
  t.after(() => server.close())
  const findings = async () => {
    const words = ['doctor', '--tls', '--json', '-n', `127.0.0.1:${server.port}`]
    const JAVA_OPT = '-Dtls.client.authServer=false'
    const { out } = await runAdmin(words, { JAVA_OPT })
    return JSON.parse(out).filter(({ kind }) => kind !== 'noBroker')
  }
  const [{ kind, advice }] = await findings()
  assert.equal(kind, 'certificateEnds')
  assert.match(advice, /^replace the files of tls.server.certPath and keyPath/)
  authority.sign('server')
  while ((await findings()).length > 0);
})
