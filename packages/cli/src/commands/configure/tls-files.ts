/**
 * The certificates and TLS settings of `ringledger configure --tls`, and their renewal. Invariants:
 * the keys of the CAs are outside the folder for the hosts, and replicas have a CA of their own, so
 * no other certificate gives access to the log.
 */
import { createPrivateKey, X509Certificate } from 'node:crypto'
import { join, resolve, sep } from 'node:path'
import { formatProperties } from '@ringledger/base'
import { reject } from './broker-group-plan.ts'
import {
  type Credential,
  expiryOf,
  hostsOf,
  issue,
  makeAuthority,
  type Subject,
} from './certificate-authority.ts'
import {
  below,
  CLIENT_FOLDER,
  type Files,
  filesIn,
  RELAY_FOLDER,
  type ReadFile,
  TLS_FILE,
  TLS_FOLDER,
} from './folder.ts'
import { DEFAULT_DIRECTORY, type Settings, TLS_PATH } from './site-settings.ts'

export const SERVER_TLS: Settings = [
  ['tls.config.file', TLS_PATH],
  ['tls.server.mode', 'enforcing'],
]
export const REPLICA_TLS: Settings = [...SERVER_TLS, ['tls.peer.mode', 'enforcing']]
export const JAVA_TLS_OPTIONS: string = `-Dtls.enable=true -Dtls.client.authServer=true -Dtls.config.file=${TLS_PATH}`

/** By the stem of their files' names. */
type Authorities = Readonly<Record<'ca' | 'peer-ca', Credential>>
type Side = 'server' | 'client' | 'peer'

const AUTHORITY_OF = { server: 'ca', client: 'ca', peer: 'peer-ca' } as const
const USES_OF: Readonly<Record<Side, Subject['uses']>> = {
  server: ['server'],
  // RocketMQ's clients verify no host name, so only this keeps a client from posing as a server.
  client: ['client'],
  peer: ['server', 'client'],
}
const BROKER_SIDES: readonly Side[] = ['server', 'client', 'peer']
const RELAY_SIDES: readonly Side[] = ['server', 'client']

export function caDirectoryOf({ dir, caDir }: { dir: string; caDir?: string }): string {
  const directory = resolve(caDir ?? `${resolve(dir)}-ca`)
  if (join(directory, sep).startsWith(join(resolve(dir), sep))) {
    reject(`--ca-dir ${directory} is inside ${resolve(dir)}, which every host gets; choose another`)
  }
  return directory
}

export function makeAuthorities(nowMs: number): Authorities {
  return {
    ca: makeAuthority('RingLedger CA', nowMs),
    'peer-ca': makeAuthority('RingLedger replication CA', nowMs),
  }
}

export function authorityFiles(authorities: Authorities): Files {
  return new Map(Object.entries(authorities).flatMap(([stem, one]) => pemFiles(stem, one)))
}

/** `relayHosts`: the hosts by which clients reach the relays; undefined: there are none. */
export function tlsFiles(
  authorities: Authorities,
  hosts: readonly string[],
  relayHosts: readonly string[] | undefined,
  nowMs: number,
): Files {
  const folder = (sides: readonly Side[], names: readonly string[]): Files =>
    new Map([
      ...trustFiles(authorities, sides),
      ...certificateFiles(authorities, sides, names, nowMs),
    ])
  return new Map([
    ...folder(BROKER_SIDES, hosts),
    ...below(CLIENT_FOLDER, folder([], [])),
    ...(relayHosts === undefined ? [] : below(RELAY_FOLDER, folder(RELAY_SIDES, relayHosts))),
  ])
}

/** The files of `tlsFiles` that a broker's host has, if the folder has them. */
export function brokerTlsFilesIn(read: ReadFile): [string, string][] {
  const stems = BROKER_SIDES.flatMap((side) => [`${side}.pem`, `${side}.key`])
  return [TLS_FILE, ...['ca.pem', 'peer-ca.pem', ...stems].map(inTlsFolder)].flatMap((name) => {
    const text = read(name)
    return text === undefined ? [] : [[name, text] as [string, string]]
  })
}

/**
 * New keys and certificates for those in `directory`, also valid for `addedHosts`.
 * @throws LedgerError BAD_CONFIG
 */
export function renewedFiles(
  directory: string,
  caDirectory: string,
  addedHosts: readonly string[],
  nowMs: number,
): Files {
  const read = filesIn(directory)
  const authorities = {
    ca: readAuthority('ca', directory, caDirectory, nowMs),
    'peer-ca': readAuthority('peer-ca', directory, caDirectory, nowMs),
  }
  const renew = (sides: readonly Side[], name: string): Files => {
    const hosts = parsed(join(directory, name), () => hostsOf(read(name) ?? ''))
    return certificateFiles(authorities, sides, [...hosts, ...addedHosts], nowMs)
  }
  const own = inTlsFolder('server.pem')
  const ofRelay = `${RELAY_FOLDER}/${own}`
  return new Map([
    ...renew(BROKER_SIDES, own),
    ...(read(ofRelay) === undefined ? [] : below(RELAY_FOLDER, renew(RELAY_SIDES, ofRelay))),
  ])
}

/** Those of `hosts` that the folder's server certificate lacks. Empty if it has none. */
export function uncertifiedHosts(read: ReadFile, hosts: readonly string[]): string[] {
  const name = inTlsFolder('server.pem')
  const cert = read(name)
  if (cert === undefined) return []
  const certified = parsed(name, () => hostsOf(cert))
  return [...new Set(hosts)].filter((host) => !certified.includes(certifiedName(host)))
}

/** RFC 5280 allows no final dot, and clients remove it before they compare. */
function certifiedName(host: string): string {
  return host.replace(/\.$/, '')
}

/** The day on which the certificates among these files expire. */
export function expiryDayOf(files: Files): string {
  return dayOf(files.get(inTlsFolder('server.pem')) as string)
}

function dayOf(cert: string): string {
  return expiryOf(cert).toISOString().slice(0, 10)
}

function readAuthority(
  stem: string,
  directory: string,
  caDirectory: string,
  nowMs: number,
): Credential {
  const certPath = join(directory, inTlsFolder(`${stem}.pem`))
  const keyPath = join(caDirectory, `${stem}.key`)
  const cert =
    filesIn(directory)(inTlsFolder(`${stem}.pem`)) ??
    reject(`there is no ${certPath}: --dir must be a folder that configure --tls wrote`)
  const key =
    filesIn(caDirectory)(`${stem}.key`) ??
    reject(`there is no ${keyPath}: name the directory with the CA's keys in --ca-dir`)
  const certificate = parsed(certPath, () => new X509Certificate(cert))
  if (!certificate.checkPrivateKey(parsed(keyPath, () => createPrivateKey(key)))) {
    reject(`${keyPath} is not the key of ${certPath}: name this cluster's CA in --ca-dir`)
  }
  if (expiryOf(cert).getTime() <= nowMs) {
    reject(`${certPath} expired on ${dayOf(cert)}: make a new CA with configure --tls`)
  }
  return { cert, key }
}

function parsed<Value>(path: string, parse: () => Value): Value {
  try {
    return parse()
  } catch {
    return reject(`${path} is missing or not in PEM format: restore it from a backup`)
  }
}

function certificateFiles(
  authorities: Authorities,
  sides: readonly Side[],
  hosts: readonly string[],
  nowMs: number,
): Files {
  const files = sides.flatMap((side) => {
    const subject = {
      name: `RingLedger ${side}`,
      uses: USES_OF[side],
      ...(side === 'server' && { hosts: [...new Set(hosts.map(certifiedName))] }),
    }
    return pemFiles(inTlsFolder(side), issue(authorities[AUTHORITY_OF[side]], subject, nowMs))
  })
  return new Map(files)
}

/** The CAs' certificates, and the settings that name all files. The modes are not among them. */
function trustFiles(authorities: Authorities, sides: readonly Side[]): Files {
  const path = (name: string): string => `${DEFAULT_DIRECTORY}/${inTlsFolder(name)}`
  const verifying = [...new Set<Side>(['client', ...sides])]
  const settings = formatProperties([
    // Apache's programs would otherwise ignore the rest.
    ['tls.test.mode.enable', 'false'],
    ['tls.client.authServer', 'true'],
    ...verifying.map(
      (side) => [`tls.${side}.trustCertPath`, path(`${AUTHORITY_OF[side]}.pem`)] as const,
    ),
    ...sides.flatMap((side) => [
      [`tls.${side}.certPath`, path(`${side}.pem`)] as const,
      [`tls.${side}.keyPath`, path(`${side}.key`)] as const,
    ]),
  ])
  const stems = verifying.map((side) => AUTHORITY_OF[side])
  return new Map([
    [TLS_FILE, settings],
    ...stems.map((stem) => [inTlsFolder(`${stem}.pem`), authorities[stem].cert] as const),
  ])
}

function pemFiles(stem: string, { cert, key }: Credential): [string, string][] {
  return [
    [`${stem}.key`, key],
    [`${stem}.pem`, cert],
  ]
}

function inTlsFolder(name: string): string {
  return `${TLS_FOLDER}/${name}`
}
