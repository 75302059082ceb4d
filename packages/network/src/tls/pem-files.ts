/**
 * Reads certificates and keys, with error messages for operators if they are unusable. Invariant: a
 * certificate and a key that do not match are never used.
 */
import { readFileSync } from 'node:fs'
import { createSecureContext, type SecureContextOptions } from 'node:tls'
import { LedgerError } from '@ringledger/base'
import type { TlsFiles } from './settings.ts'

/**
 * The options for `node:tls`.
 * @throws LedgerError BAD_CONFIG naming the file and the reason
 */
export function readPemFiles(files: TlsFiles): SecureContextOptions {
  const { certPath, keyPath, keyPassword, trustCertPath } = files
  if ((certPath === '') !== (keyPath === '')) {
    const [given, missing] = certPath === '' ? [keyPath, 'certificate'] : [certPath, 'key']
    throw new LedgerError('BAD_CONFIG', `${given} needs its ${missing}, which is not set`)
  }
  const options: SecureContextOptions = {
    ...(certPath !== '' && { cert: readPem(certPath), key: readPem(keyPath) }),
    ...(keyPassword !== '' && { passphrase: keyPassword }),
    ...(trustCertPath !== '' && { ca: certificatesIn(trustCertPath) }),
  }
  try {
    createSecureContext(options)
  } catch (error) {
    const names = [certPath, keyPath, trustCertPath].filter((path) => path !== '')
    const reason = reasonOf(error, options.key?.includes('ENCRYPTED') ?? false)
    throw new LedgerError('BAD_CONFIG', `cannot use ${names.join(', ')}: ${reason}`, {
      cause: error,
    })
  }
  return options
}

/** Node.js ignores a file without certificates, and would then trust none. */
function certificatesIn(path: string): Buffer {
  const bytes = readPem(path)
  if (bytes.includes('-----BEGIN CERTIFICATE-----')) return bytes
  throw new LedgerError('BAD_CONFIG', `${path} has no certificate in PEM format`)
}

function readPem(path: string): Buffer {
  try {
    return readFileSync(path)
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException
    const reasons: Record<string, string> = {
      ENOENT: 'there is no such file',
      EACCES: 'permission denied',
      EISDIR: 'it is a directory',
    }
    throw new LedgerError('BAD_CONFIG', `cannot read ${path}: ${reasons[code ?? ''] ?? message}`, {
      cause: error,
    })
  }
}

/**
 * One in several hundred wrong passwords decrypts a key to bytes that only the parser rejects, with
 * the error for an unknown key type.
 */
function reasonOf(error: unknown, isKeyEncrypted: boolean): string {
  const { code = '', message } = error as NodeJS.ErrnoException
  if (/KEY_VALUES_MISMATCH/.test(code)) return 'the key does not belong to the certificate'
  if (isKeyEncrypted && /BAD_DECRYPT|INTERRUPTED|BAD_PASSWORD|CANCELLED|UNSUPPORTED/i.test(code)) {
    return 'the key is encrypted, and its password is missing or wrong'
  }
  if (/OSSL_UNSUPPORTED/.test(code)) return 'the key is not in PEM format, or of an unknown kind'
  if (/NO_START_LINE/.test(code) || /no start line/.test(message)) return 'not in PEM format'
  return message
}
