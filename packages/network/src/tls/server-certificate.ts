/**
 * The certificate of a port, reloaded when its files change. Invariant: if a new certificate is
 * invalid, the previous one stays in use and the failure is logged.
 */

import { unwatchFile, watchFile } from 'node:fs'
import type { SecureContextOptions } from 'node:tls'
import { lacksDescriptor, logEvent } from '@ringledger/base'
import type { NetworkLog } from '../log.ts'
import { readPemFiles } from './pem-files.ts'
import { makeSelfSigned } from './self-signed.ts'
import type { TlsFiles, TlsServerSettings } from './settings.ts'

/**
 * The interval for polling the files' timestamps. File system events would be faster, but do not
 * work on network file systems.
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
 * Calls `onChange` with each new usable version of the files. Returns a function that stops
 * watching.
 */
export function followFiles(
  files: TlsFiles,
  onChange: (options: SecureContextOptions) => void,
  { log, checkMs = CHECK_MS }: CertificateOptions,
): () => void {
  const paths = [files.certPath, files.keyPath, files.trustCertPath].filter((path) => path !== '')
  let retry: NodeJS.Timeout | undefined
  const read = (): void => {
    try {
      onChange(readPemFiles(files))
      log('info', `TLS certificate reloaded from ${files.certPath}`)
    } catch (error) {
      clearTimeout(retry)
      if (lacksDescriptor(error)) retry = setTimeout(read, checkMs).unref()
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
    clearTimeout(retry)
    for (const path of new Set(paths)) unwatchFile(path, read)
  }
}
