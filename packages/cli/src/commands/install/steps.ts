/**
 * Plans an installation. Invariants: planning changes nothing and finds every reason to reject, and
 * no step replaces a setting, a secret or the package of a server that may be running.
 */
import { X509Certificate } from 'node:crypto'
import { existsSync, readdirSync, readFileSync, realpathSync, statSync } from 'node:fs'
import { basename, dirname, join, resolve, sep } from 'node:path'
import { LedgerError, releaseAt, releaseText, shellWord } from '@ringledger/base'
import { reject } from '../configure/broker-group-plan.ts'
import {
  CLIENT_FOLDER,
  filesIn,
  PACKAGE_DIRECTORY,
  RELAY_FOLDER,
  replaceFile,
  TLS_FOLDER,
} from '../configure/folder.ts'
import { DATA_DIRECTORY } from '../configure/host-resources.ts'
import { DEFAULT_DIRECTORY } from '../configure/site-settings.ts'
import type { InstallHost } from './host.ts'
import { BROKER_UNIT, isLocalRelay, type Roles, rolesOf, unitsOf } from './services.ts'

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
  const units = unitsOf(roles, has)
  if (units.length === 0) {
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
  const unitPaths = units.map((unit) => `${PACKAGE_DIRECTORY}/deploy/systemd/${unit}`)
  const steps = [
    ...(host.run(['id', '-u', USER]).isOk ? [] : [command(host, 'useradd', '--system', USER)]),
    ...packageSteps(host),
    ...copied.map((name) => ({
      text: `write ${DEFAULT_DIRECTORY}/${name}`,
      take: () => replaceFile(join(target, name), readFileSync(join(folder, name))),
    })),
    command(host, 'chown', '-R', USER, target),
    ...(roles.hasReplica ? storeSteps(roles, host) : []),
    command(host, 'systemctl', 'enable', '--now', ...unitPaths),
  ]
  return { steps, units, roles, names, kept: differing.filter((name) => !copied.includes(name)) }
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
  return names.filter((name) => ![CLIENT_FOLDER, RELAY_FOLDER].includes(name.split('/')[0] ?? ''))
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

/** systemd creates the data directory, and keeps the broker from writing anywhere else. */
function storeSteps({ groups }: Roles, host: InstallHost): Step[] {
  const stores = groups
    .flatMap((keys) => keys.get('storePathRootDir') ?? [])
    .filter((path) => !`${path}/`.startsWith(`${DATA_DIRECTORY}/`))
  if (stores.length === 0) return []
  const path = `/etc/systemd/system/${BROKER_UNIT}.d/stores.conf`
  const quoted = stores.map((store) => JSON.stringify(store).replaceAll('%', '%%'))
  const text = `# Generated; the next installation replaces it.\n[Service]\nReadWritePaths=${quoted.join(' ')}\n`
  return [
    ...stores
      .map((store) => join(host.root, store))
      // One that has files may belong to a broker that still runs.
      .filter((store) => !existsSync(store) || readdirSync(store).length === 0)
      .map((store) => command(host, 'install', '-d', '-m', '700', '-o', USER, store)),
    { text: `write ${path}`, take: () => replaceFile(join(host.root, path), text, 0o644) },
    command(host, 'systemctl', 'daemon-reload'),
  ]
}
