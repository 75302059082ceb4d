/**
 * The certificate of a port. Its files are read again when they change. Owns the rule that a broken
 * new certificate leaves the old one in use, with a line in the log.
 */

import { unwatchFile, watchFile } from 'node:fs'
import type { SecureContextOptions } from 'node:tls'
import { logEvent } from '@ringledger/base'
import type { NetworkLog } from '../log.ts'
import { readPemFiles } from './pem-files.ts'
import { makeSelfSigned } from './self-signed.ts'
import type { TlsFiles, TlsServerSettings } from './settings.ts'

/**
 * How often to ask for the files' times. Events of the file system would come sooner, but not from
 * a network disk.
 */
const CHECK_MS = 2000

export interface CertificateOptions {
  readonly log: NetworkLog
  readonly checkMs?: number
}

/** @throws LedgerError BAD_CONFIG if the certificate cannot be used */
export function serverCertificate(settings: TlsServerSettings): SecureContextOptions {
  return settings.selfSigned ? makeSelfSigned('localhost') : readPemFiles(settings)
}

/**
 * Calls `onChange` with each new version of the files that can be used. Returns a function that
 * ends this.
 */
export function followFiles(
  files: TlsFiles,
  onChange: (options: SecureContextOptions) => void,
  { log, checkMs = CHECK_MS }: CertificateOptions,
): () => void {
  const paths = [files.certPath, files.keyPath, files.trustCertPath].filter((path) => path !== '')
  const read = (): void => {
    try {
      onChange(readPemFiles(files))
      log('info', `TLS certificate reloaded from ${files.certPath}`)
    } catch (error) {
      const reason = (error as Error).message
      logEvent(
        log,
        `TLS certificate reload failed, keeping the previous one: ${reason}`,
        'tls.reload_failed',
        { path: files.certPath },
      )
    }
  }
  for (const path of new Set(paths)) {
    watchFile(path, { interval: checkMs, persistent: false }, read)
  }
  return () => {
    for (const path of new Set(paths)) unwatchFile(path, read)
  }
}
