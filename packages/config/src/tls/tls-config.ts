/**
 * Collects the TLS settings from RocketMQ's usual sources: the Java options of the start script,
 * `tls.properties`, and the server's configuration file, which takes precedence. Invariant: no
 * server starts with less protection than they request.
 */

import { readFileSync } from 'node:fs'
import {
  type ConfigEntry,
  type ConfigRemarks,
  parseProperties,
  readSettings,
  splitList,
} from '@ringledger/base'
import {
  checkPeerTls,
  type PeerTlsSettings,
  readPemFiles,
  type TlsClientSettings,
  type TlsFiles,
  type TlsSettings,
} from '@ringledger/network'
import { type TlsKeys, tlsSchema } from './tls-keys.ts'

type Variables = Readonly<Record<string, string | undefined>>

const DEFAULT_FILE = '/etc/rocketmq/tls.properties'
const FILE_KEY = 'tls.config.file'
/** Other names that people know `tls.enable` by. */
const ENABLE_NAMES: ReadonlySet<string> = new Set(['useTLS', 'tlsEnable'])

export function isTlsKey(key: string): boolean {
  return key.startsWith('tls.') || key === 'proxyProtocolFrom' || ENABLE_NAMES.has(key)
}

/**
 * The TLS settings of the server's own file, for `-p`, so that its output keeps the protection when
 * saved as the new file. Passwords are left out.
 */
export function writtenTls(entries: readonly ConfigEntry[]): [string, string][] {
  return entries
    .filter(({ key }) => isTlsKey(key) && !key.endsWith('keyPassword'))
    .map(({ key, value }) => [key, value])
}

/** `entries` are those of the server's own file; others than `isTlsKey` are left alone. */
export function readTlsSettings(
  entries: readonly ConfigEntry[],
  variables: Variables,
  remarks: ConfigRemarks,
  defaults: Partial<TlsKeys> = {},
): TlsSettings {
  const keys = readKeys(entries, variables, remarks, defaults)
  const server = serverSettings(keys, remarks)
  const peers = peerSettings(keys, remarks)
  const asksForTls = keys['tls.enable'] || String(server.mode === 'enforcing')
  if (asksForTls !== 'true') return { server, peers }
  return { server, peers, client: clientSettings(keys, remarks) }
}

export function lacksCa(client: TlsClientSettings | undefined): boolean {
  return client?.verifiesServer === true && client.trustCertPath === ''
}

/** For a server that connects to brokers, whose addresses a public CA rarely certifies. */
export function warnOfMissingCa(
  client: TlsClientSettings | undefined,
  remarks: ConfigRemarks,
): void {
  if (!lacksCa(client)) return
  const message =
    'tls.client.trustCertPath is not set, so other servers need a certificate for their address ' +
    'from a CA that Node.js trusts: set it, or tls.client.authServer=false for test certificates'
  remarks.warnings.push({ line: 0, message })
}

/** The log line that describes a server's TLS mode. */
export function describeTls({ mode, selfSigned, certPath }: TlsSettings['server']): string {
  if (mode === 'disabled') return 'TLS: disabled'
  const certificate = selfSigned
    ? 'a self-signed certificate, generated at the first connection, which clients cannot verify'
    : `the certificate in ${certPath}`
  return `TLS: ${mode}, with ${certificate}`
}

/** For programs that are only clients. Undefined: plaintext. */
export function readClientTls(
  variables: Variables,
  isAsked: boolean,
  remarks: ConfigRemarks,
): TlsClientSettings | undefined {
  const given = isAsked ? [{ key: 'tls.enable', value: 'true', line: 0 }] : []
  const options = javaOptions(variables)
  const enabled = [...options, ...given].findLast(({ key }) => key === 'tls.enable')
  if (enabled?.value !== 'true') return undefined
  return clientSettings(readKeys(given, variables, remarks), remarks)
}

function readKeys(
  entries: readonly ConfigEntry[],
  variables: Variables,
  remarks: ConfigRemarks,
  ownDefaults: Partial<TlsKeys> = {},
): TlsKeys {
  const own = entries
    .filter(({ key }) => isTlsKey(key))
    .map((entry) => (ENABLE_NAMES.has(entry.key) ? { ...entry, key: 'tls.enable' } : entry))
  const options = javaOptions(variables)
  const file = [...options, ...own].findLast(({ key }) => key === FILE_KEY)
  const known = new Set([FILE_KEY])
  const values: Partial<Record<keyof TlsKeys, unknown>> = {}
  const take = (from: readonly ConfigEntry[], where: string): void => {
    const given = from.filter(({ key }) => !known.has(key))
    const read = readSettings(tlsSchema, given.map(withLowerCase), known)
    for (const key of read.lines.keys()) {
      values[key as keyof TlsKeys] = read.values[key as keyof TlsKeys]
    }
    for (const kind of ['problems', 'warnings'] as const) {
      for (const { line, message } of read[kind]) {
        remarks[kind].push(
          where === '' ? { line, message } : { line: 0, message: `${where}:${line}: ${message}` },
        )
      }
    }
  }
  const ofJava = options.filter(({ key }) => key in tlsSchema)
  take(ofJava, '')
  take(entriesOfFile(file, remarks), file?.value ?? DEFAULT_FILE)
  take(own, '')
  const defaults = Object.entries(tlsSchema).map(([key, { defaultValue }]) => [key, defaultValue])
  return { ...Object.fromEntries(defaults), ...ownDefaults, ...values } as TlsKeys
}

/** Java takes these words in any case. */
function withLowerCase(entry: ConfigEntry): ConfigEntry {
  return /path|password$/i.test(entry.key) ? entry : { ...entry, value: entry.value.toLowerCase() }
}

/** RocketMQ's start scripts pass these variables to Java, where `-Dkey=value` sets an option. */
function javaOptions(variables: Variables): ConfigEntry[] {
  const text = `${variables.JAVA_OPT ?? ''} ${variables.JAVA_OPT_EXT ?? ''}`
  return [...text.matchAll(/-D(tls\.[\w.]+)=("[^"]*"|'[^']*'|\S*)/g)].map(([, key, value]) => ({
    key: key!,
    value: value!.replace(/^(["'])(.*)\1$/, '$2'),
    line: 0,
  }))
}

function entriesOfFile(
  named: ConfigEntry | undefined,
  remarks: ConfigRemarks,
): readonly ConfigEntry[] {
  const path = named?.value ?? DEFAULT_FILE
  try {
    const file = parseProperties(readFileSync(path))
    for (const { line, message } of file.problems) {
      remarks.problems.push({ line: 0, message: `${path}:${line}: ${message}` })
    }
    return file.entries
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException
    if (named === undefined && (code === 'ENOENT' || code === 'ENOTDIR')) return []
    remarks.problems.push({
      line: named?.line ?? 0,
      message: `${FILE_KEY}: cannot read ${path}: ${message}`,
    })
    return []
  }
}

function serverSettings(keys: TlsKeys, remarks: ConfigRemarks): TlsSettings['server'] {
  const reject = (message: string): unknown => remarks.problems.push({ line: 0, message })
  const warn = (message: string): unknown => remarks.warnings.push({ line: 0, message })
  const files = filesOf(keys, 'server')
  const selfSigned = (keys['tls.test.mode.enable'] || String(files.certPath === '')) === 'true'
  const clientCertificate = keys['tls.server.need.client.auth']
  const verifiesClients =
    (keys['tls.server.authClient'] || String(clientCertificate === 'require')) === 'true'
  const balancers = splitList(keys.proxyProtocolFrom)
  const server = {
    ...files,
    selfSigned,
    clientCertificate,
    verifiesClients,
    ...(balancers.length > 0 && { loadBalancers: balancers }),
  }
  const mode = keys['tls.server.mode']
  if (mode === 'disabled') return { ...server, mode }
  if (verifiesClients && clientCertificate === 'none') {
    reject(
      'tls.server.authClient=true needs tls.server.need.client.auth=require, or optional: ' +
        'otherwise no client certificate is requested',
    )
  }
  if (selfSigned) {
    if (clientCertificate === 'require' || verifiesClients) {
      reject(
        'verifying clients requires a server certificate: set tls.server.certPath and ' +
          'tls.server.keyPath, and not tls.test.mode.enable',
      )
    }
    if (files.certPath !== '') {
      warn(
        `tls.test.mode.enable=true: ${files.certPath} is ignored in favour of a self-signed certificate, which clients cannot verify`,
      )
    }
    return { ...server, mode }
  }
  if (files.certPath === '') {
    const missing = 'there is no certificate: set tls.server.certPath and tls.server.keyPath'
    if (mode === 'enforcing') reject(`tls.server.mode=enforcing, but ${missing}`)
    return { ...server, mode: 'disabled' }
  }
  if (verifiesClients && files.trustCertPath === '') {
    reject('verifying clients requires the certificate of their CA: set tls.server.trustCertPath')
  }
  if (clientCertificate === 'require' && !verifiesClients) {
    warn('clients may present any certificate, even a self-signed one: tls.server.authClient=false')
  }
  if (clientCertificate === 'require' && mode === 'permissive') {
    warn('plaintext clients need no certificate: tls.server.mode=enforcing rejects them')
  }
  checkFiles('tls.server', files, remarks)
  return { ...server, mode }
}

function clientSettings(keys: TlsKeys, remarks: ConfigRemarks): TlsClientSettings {
  const files = filesOf(keys, 'client')
  checkFiles('tls.client', files, remarks)
  return { ...files, verifiesServer: keys['tls.client.authServer'] }
}

function peerSettings(keys: TlsKeys, remarks: ConfigRemarks): PeerTlsSettings {
  const peers = { ...filesOf(keys, 'peer'), mode: keys['tls.peer.mode'] }
  try {
    checkPeerTls(peers)
  } catch (error) {
    remarks.problems.push({ line: 0, message: `tls.peer: ${(error as Error).message}` })
  }
  return peers
}

function filesOf(keys: TlsKeys, side: 'server' | 'client' | 'peer'): TlsFiles {
  return {
    certPath: keys[`tls.${side}.certPath`],
    keyPath: keys[`tls.${side}.keyPath`],
    keyPassword: keys[`tls.${side}.keyPassword`],
    trustCertPath: keys[`tls.${side}.trustCertPath`],
  }
}

function checkFiles(prefix: string, files: TlsFiles, remarks: ConfigRemarks): void {
  try {
    readPemFiles(files)
  } catch (error) {
    remarks.problems.push({ line: 0, message: `${prefix}: ${(error as Error).message}` })
  }
}
