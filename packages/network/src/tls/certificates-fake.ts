/** Certificates for tests, in a directory that the test owns. */
import { mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type Issuer, makeCertificate } from './self-signed.ts'
import { NO_TLS_FILES, type TlsFiles, type TlsServerSettings } from './settings.ts'

/** A certificate authority that signs certificates for a test's names. */
export class TestCa {
  readonly directory: string
  readonly certPath: string
  readonly #issuer: Issuer

  constructor(t: { after(callback: () => void): void }, name = 'Test CA') {
    this.directory = mkdtempSync(join(tmpdir(), 'ringledger-tls-'))
    t.after(() => rmSync(this.directory, { recursive: true, force: true }))
    this.certPath = join(this.directory, 'ca.pem')
    const { cert, key } = makeCertificate(name, { isAuthority: true })
    writeFileSync(this.certPath, cert)
    this.#issuer = { name, key }
  }

  /** Makes a key and a certificate for it. The same name replaces the files. */
  sign(name: string): TlsFiles {
    const [certPath, keyPath] = ['pem', 'key'].map((type) =>
      join(this.directory, `${name}.${type}`),
    ) as [string, string]
    const { cert, key } = makeCertificate(name, { issuer: this.#issuer })
    writeFileSync(keyPath, key)
    // Readers see the old certificate or the whole new one.
    writeFileSync(`${certPath}.new`, cert)
    renameSync(`${certPath}.new`, certPath)
    return { ...NO_TLS_FILES, certPath, keyPath, trustCertPath: this.certPath }
  }

  /** Writes a file that is no certificate. */
  writeGarbage(path: string): void {
    writeFileSync(path, 'garbage\n')
  }
}

/** Settings of a port that shows the certificate of `files`. */
export function serverSettings(
  files: TlsFiles,
  changes: Partial<TlsServerSettings> = {},
): TlsServerSettings {
  return {
    ...files,
    mode: 'enforcing',
    selfSigned: false,
    clientCertificate: 'none',
    verifiesClients: false,
    ...changes,
  }
}
