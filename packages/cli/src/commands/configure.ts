/**
 * `ringledger configure`: writes the configuration of a group on several servers. Every server gets
 * the same files. Owns the rule that such a cluster is protected from its first start unless the
 * operator wants it open, and that secrets are in files for their owner alone.
 */
import { randomBytes } from 'node:crypto'
import { existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { LedgerError } from '@ringledger/base'
import { formatProperties } from '@ringledger/base/internal'
import { parsePeers } from '@ringledger/broker/settings'
import type { Command } from 'commander'
import { sayFailure } from './lifecycle.ts'

const DEFAULT_DIRECTORY = '/etc/ringledger'
/** Where the units of systemd expect the package. */
const COMMANDS = '/opt/ringledger/bin'
const DATA = '/var/lib/ringledger'
const PEER_PORT = 40911
const NAME_SERVER_PORT = 9876
const SECRET_BYTES = 18

export interface ConfigureOptions {
  readonly dir: string
  readonly cluster: string
  readonly group: string
  readonly nameServers?: readonly string[]
  readonly open?: boolean
}

export function configureCommand(command: Command): Command {
  return command
    .description('write the configuration of a group on other servers, for all of them alike')
    .argument('<server...>', 'addresses or host names of the servers, one, three or five')
    .option('--dir <directory>', 'where to write it', DEFAULT_DIRECTORY)
    .option('--cluster <name>', 'name of the cluster', 'DefaultCluster')
    .option('--group <name>', 'name of the group of brokers', 'broker-a')
    .option('--name-servers <host...>', 'where name servers run, if not on the servers themselves')
    .option('--open', 'without users: everybody who reaches the ports may do everything')
}

/** Returns the exit code. */
export function runConfigure(servers: readonly string[], options: ConfigureOptions): number {
  try {
    const files = serverFiles(servers, options)
    const directory = resolve(options.dir)
    writeNew(directory, files)
    const names = [...files.keys()].join(', ')
    process.stdout.write(`Wrote ${names} to ${directory}. Copy the folder to every server.\n`)
    return 0
  } catch (error) {
    return sayFailure('configure', error)
  }
}

/** The text of each file by its name. */
function serverFiles(
  servers: readonly string[],
  { cluster, group, nameServers: hosts = servers, open = false }: ConfigureOptions,
): Map<string, string> {
  const peers = servers.map((server, at) => `n${at}-${server}:${PEER_PORT}`).join(';')
  const read = parsePeers(peers)
  if (typeof read === 'string') throw new LedgerError('BAD_CONFIG', read)
  const nameServers = hosts.map((host) => `${host}:${NAME_SERVER_PORT}`).join(';')
  const admin = { name: 'admin', secret: newSecret() }
  const users = open ? [] : userSettings(admin)
  const broker = formatProperties([
    ['brokerClusterName', cluster],
    ['brokerName', group],
    ['namesrvAddr', nameServers],
    ['dLegerPeers', peers],
    ['foundingWaitMs', '-1'],
    ['storePathRootDir', join(DATA, 'store')],
    ...users,
    ...(open ? [] : [['authorizationEnabled', 'true'] as const]),
  ])
  const nameServer = formatProperties([
    ['listenPort', String(NAME_SERVER_PORT)],
    ['kvConfigPath', join(DATA, 'namesrv/kvConfig.json')],
    ...users,
  ])
  const variables = [`PATH="$PATH:${COMMANDS}"`, `NAMESRV_ADDR='${nameServers}'`]
  if (!open) {
    variables.push(`ROCKETMQ_ACCESS_KEY=${admin.name}`, `ROCKETMQ_SECRET_KEY=${admin.secret}`)
  }
  return new Map([
    ['broker.conf', `# Equal on all servers: each finds itself in dLegerPeers.\n${broker}`],
    ['namesrv.conf', `# Equal on all servers.\n${nameServer}`],
    ['admin.env', `# For the shell of an administrator.\nexport ${variables.join(' ')}\n`],
  ])
}

/** `admin` is for people; as `node` the servers sign what they ask of one another. */
function userSettings(admin: { name: string; secret: string }): [string, string][] {
  const first = { username: admin.name, password: admin.secret }
  const inner = { accessKey: 'node', secretKey: newSecret() }
  return [
    ['authenticationEnabled', 'true'],
    ['initAuthenticationUser', JSON.stringify(first)],
    ['innerClientAuthenticationCredentials', JSON.stringify(inner)],
  ]
}

function newSecret(): string {
  return randomBytes(SECRET_BYTES).toString('base64url')
}

/** Never over existing files: the group's secrets may be in them. */
function writeNew(directory: string, files: ReadonlyMap<string, string>): void {
  const there = [...files.keys()].find((name) => existsSync(join(directory, name)))
  if (there !== undefined) {
    const message = `${join(directory, there)} exists; remove it, or name another folder with --dir`
    throw new LedgerError('BAD_CONFIG', message)
  }
  try {
    mkdirSync(directory, { recursive: true })
    for (const [name, text] of files) writeFileSync(join(directory, name), text, { mode: 0o600 })
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException
    const message = `cannot write to ${directory} (${code}); name another folder with --dir`
    throw new LedgerError('BAD_CONFIG', message, { cause: error })
  }
}
