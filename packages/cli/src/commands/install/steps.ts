/**
 * Plans an installation. Invariants: planning changes nothing and finds every reason to reject, and
 * no step replaces a setting, a secret or the package of a server that may be running.
 */
import { X509Certificate } from 'node:crypto'
import { existsSync, readdirSync, readFileSync, realpathSync, statSync } from 'node:fs'
import { basename, dirname, isAbsolute, join, posix, resolve, sep } from 'node:path'
import { LedgerError, releaseAt, releaseText, shellWord } from '@ringledger/base'
import { reject } from '../configure/broker-group-plan.ts'
import {
  CLIENT_FOLDER,
  filesIn,
  HOSTS_FILE,
  PACKAGE_DIRECTORY,
  RELAY_FOLDER,
  replaceFile,
  TLS_FOLDER,
} from '../configure/folder.ts'
import { DATA_DIRECTORY } from '../configure/host-resources.ts'
import { SCRAPE_FILE, TOKEN_FILE } from '../configure/prometheus.ts'
import { DEFAULT_DIRECTORY } from '../configure/site-settings.ts'
import type { InstallHost } from './host.ts'
import { isLocalRelay, type Roles, rolesOf, servicesOf } from './services.ts'
import { dropInText, isReplaceable, UNIT_DIRECTORY, unitText } from './unit-files.ts'

export const USER = 'ringledger'
const NODE_CHECK = 'bin/js/check-node.mjs'
const CERTIFICATE = new RegExp(`^(${TLS_FOLDER}/(?:server|client|peer))\\.(?:pem|key)$`)
const AUTHORITIES = [`${TLS_FOLDER}/ca.pem`, `${TLS_FOLDER}/peer-ca.pem`]

export interface Step {
  readonly text: string
  take(): void
}

export interface Plan {
  readonly steps: readonly Step[]
  readonly units: readonly string[]
  /** Those that the operator has written. */
  readonly keptUnits: readonly string[]
  /** The folder is the installed one, as in an upgrade. */
  readonly isFromInstalled: boolean
  readonly roles: Roles
  readonly names: readonly string[]
  /** Installed files that stay, although those of the folder differ. */
  readonly kept: readonly string[]
}

/** @throws LedgerError BAD_CONFIG */
export function planInstall(folder: string, host: InstallHost): Plan {
  const target = join(host.root, DEFAULT_DIRECTORY)
  const names = namesIn(folder)
  const has = (name: string): boolean => names.includes(name)
  const [given, installed] = [filesIn(folder), filesIn(target)]
  checkAuthorities(folder, target)
  // The units read the installed files, which may have been edited.
  const read = (name: string) =>
    has('broker.conf') || has(name) ? (installed(name) ?? given(name)) : undefined
  const roles = rolesOf(read, host)
  const services = servicesOf(roles, has)
  if (services.length === 0) {
    reject(`${folder} has no files for this host: name a folder that ringledger configure wrote`)
  }
  if (
    isLocalRelay(roles) &&
    installed('namesrv.conf') &&
    !roles.relayOptions?.includes('--listen')
  ) {
    reject(
      "a local relay needs the port of this host's name server: add --listen 127.0.0.1:9877 to RELAY_OPTIONS in relay.env",
    )
  }
  checkSystem(host)
  const differing = names.filter((name) => installed(name) !== given(name))
  const copied = differing.filter(
    (name) => installed(name) === undefined || isRenewed(name, folder, target),
  )
  const units = services.map(({ unit }) => basename(unit))
  const written = services.map(({ unit }) => unit).filter((unit) => isReplaceable(unit, host))
  const steps = [
    ...(host.run(['id', '-u', USER]).isOk ? [] : [command(host, 'useradd', '--system', USER)]),
    ...packageSteps(host),
    ...copied.map((name) => ({
      text: `write ${DEFAULT_DIRECTORY}/${name}`,
      take: () => replaceFile(join(target, name), readFileSync(join(folder, name))),
    })),
    command(host, 'chown', '-R', USER, target),
    ...written.map((unit) => writeForSystemd(host, basename(unit), unitText(unit, host))),
    ...services.flatMap(({ unit, directoriesOf }) =>
      directorySteps(unit, directoriesOf?.(roles, read) ?? [], host),
    ),
    command(host, 'systemctl', 'daemon-reload'),
    command(host, 'systemctl', 'enable', '--now', ...units),
  ]
  const keptUnits = units.filter((unit) => !isReplaceable(unit, host))
  const kept = differing.filter((name) => !copied.includes(name))
  return { steps, units, keptUnits, isFromInstalled: folder === target, roles, names, kept }
}

function command(host: InstallHost, ...words: string[]): Step {
  const text = words.map(shellWord).join(' ')
  const take = (): void => {
    const { isOk, output } = host.run(words)
    if (!isOk) throw new LedgerError('BAD_CONFIG', output)
  }
  return { text, take }
}

function namesIn(folder: string): string[] {
  if (!statSync(folder, { throwIfNoEntry: false })?.isDirectory()) {
    reject(`${folder} is not a directory: name a folder that ringledger configure wrote`)
  }
  const names = readdirSync(folder, { recursive: true, encoding: 'utf8' })
    .map((name) => name.replaceAll(sep, '/'))
    .filter((name) => statSync(join(folder, name)).isFile())
    .sort()
  const key = names.find((name) => ['ca.key', 'peer-ca.key'].includes(basename(name)))
  if (key !== undefined)
    reject(`${join(folder, key)} is the key of a CA, which no host may have: move it away`)
  const forOthers = [CLIENT_FOLDER, RELAY_FOLDER, HOSTS_FILE, SCRAPE_FILE, TOKEN_FILE]
  return names.filter((name) => !forOthers.includes(name.split('/')[0] ?? ''))
}

/** The other hosts would reject the certificates of another CA. */
function checkAuthorities(folder: string, target: string): void {
  for (const name of AUTHORITIES) {
    const [given, installed] = [filesIn(folder)(name), filesIn(target)(name)]
    // While a CA is being replaced, the installed file has both.
    if (given === undefined || installed === undefined || installed.includes(given)) continue
    reject(
      `${join(folder, name)} is not the CA in ${join(target, name)}, so the folder belongs to another ` +
        "cluster: install this cluster's folder, and renew certificates with configure --renew",
    )
  }
}

/** A key goes with its certificate, and sorts before it, so a repetition completes the pair. */
function isRenewed(name: string, folder: string, target: string): boolean {
  const [, stem] = CERTIFICATE.exec(name) ?? []
  if (stem === undefined) return false
  const startMs = (directory: string): number | undefined => {
    try {
      return Date.parse(new X509Certificate(readFileSync(join(directory, `${stem}.pem`))).validFrom)
    } catch {
      return undefined
    }
  }
  const givenMs =
    startMs(folder) ?? reject(`${join(folder, stem)}.pem is missing or not in PEM format`)
  return givenMs >= (startMs(target) ?? givenMs)
}

function checkSystem(host: InstallHost): void {
  if (!existsSync(join(host.root, 'run/systemd/system'))) {
    reject(
      'this host does not run systemd: start mqnamesrv and mqbroker with -c FILE as a dedicated user',
    )
  }
  const { isOk, output } = host.run(['node', join(host.packageDirectory, NODE_CHECK)])
  if (!isOk) reject(`the units cannot use a Node.js in /usr/bin or /usr/local/bin: ${output}`)
}

function packageSteps(host: InstallHost): Step[] {
  const source = resolve(host.packageDirectory)
  const target = join(host.root, PACKAGE_DIRECTORY)
  const isIn = (directory: string, name: string): boolean => existsSync(join(directory, name))
  if (isIn(target, '.') && realpathSync(target) === realpathSync(source)) return []
  if (isIn(source, 'pnpm-lock.yaml') || !isIn(source, 'dist') || !isIn(source, 'node_modules')) {
    reject(
      `${source} is not an unpacked tarball: build one with npm run pack:all, and run its bin/ringledger`,
    )
  }
  if (isIn(target, '.') && readdirSync(target).length > 0) {
    const [own, there] = [source, target].map((path) => releaseText(releaseAt(join(path, 'dist'))))
    if (own === there) return []
    reject(
      `${target} has release ${there}, and this is ${own}: upgrade it as in ` +
        'docs/operate/maintenance.md, or run its own bin/ringledger',
    )
  }
  // An interrupted copy must not count as installed.
  const draft = `${target}.draft`
  return [
    command(host, 'rm', '-rf', draft),
    command(host, 'mkdir', '-p', dirname(target)),
    command(host, 'cp', '-R', source, draft),
    command(host, 'chmod', '-R', 'a+rX,go-w', draft),
    command(host, 'mv', '-T', draft, target),
  ]
}

/** systemd creates the data directory, and keeps a server from writing anywhere else. */
function directorySteps(unit: string, named: readonly string[], host: InstallHost): Step[] {
  const isIn = (path: string, parent: string): boolean => `${path}/`.startsWith(`${parent}/`)
  const all = [...new Set(named.filter(isAbsolute).map((path) => posix.resolve(path)))]
  const directories = all.filter(
    (path) => !isIn(path, DATA_DIRECTORY) && !all.some((one) => one !== path && isIn(path, one)),
  )
  if (directories.length === 0) return []
  const hidden = directories.find((path) => isIn(path, '/root'))
  if (hidden !== undefined) {
    reject(`the user ${USER} cannot reach ${hidden}: keep the data outside /root`)
  }
  return [
    ...directories
      .map((path) => join(host.root, path))
      // One that has files may belong to a server that still runs.
      .filter((path) => !existsSync(path) || readdirSync(path).length === 0)
      .map((path) => command(host, 'install', '-d', '-m', '700', '-o', USER, path)),
    writeForSystemd(host, `${basename(unit)}.d/stores.conf`, dropInText(directories)),
  ]
}

function writeForSystemd(host: InstallHost, name: string, text: string): Step {
  const path = `${UNIT_DIRECTORY}/${name}`
  return { text: `write ${path}`, take: () => replaceFile(join(host.root, path), text, 0o644) }
}
