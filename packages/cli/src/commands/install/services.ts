/** Which systemd units the files of `ringledger configure` mean for this host. */
import { basename, dirname } from 'node:path'
import { parseHostPort, splitList } from '@ringledger/base'
import { CONFIG_PATHS_KEY, isHere } from '@ringledger/config'
import { parsePeers } from '@ringledger/settings'
import { reject } from '../configure/broker-group-plan.ts'
import {
  CLIENT_FOLDER,
  type Keys,
  keysOf,
  RELAY_FOLDER,
  type ReadFile,
} from '../configure/folder.ts'
import type { InstallHost } from './host.ts'

const STORE_KEYS = ['storePathRootDir', 'storePathCommitLog', 'storePathDLedgerCommitLog']

export interface Roles {
  /** The settings of each broker group; none in a folder for a relay. */
  readonly groups: readonly Keys[]
  readonly hasReplica: boolean
  readonly hasNameServer: boolean
  /** Those of relay.env; undefined without that file. */
  readonly relayOptions: string | undefined
}

export interface Service {
  /** Below deploy/systemd. */
  readonly unit: string
  /** The unit cannot start without it. */
  readonly file: string
  isForHost(roles: Roles): boolean
  /** Those that its settings name for its data. */
  directoriesOf?(roles: Roles, read: ReadFile): string[]
}

const SERVICES: readonly Service[] = [
  {
    unit: 'ringledger-namesrv.service',
    file: 'namesrv.conf',
    isForHost: ({ hasNameServer }) => hasNameServer,
    directoriesOf(_, read) {
      const path = keysOf('namesrv.conf', read('namesrv.conf') ?? '').get('kvConfigPath')
      return path ? [dirname(path)] : []
    },
  },
  {
    unit: 'ringledger-broker.service',
    file: 'broker.conf',
    isForHost: ({ hasReplica }) => hasReplica,
    directoriesOf: ({ groups }) =>
      groups.flatMap((keys) => STORE_KEYS.flatMap((key) => keys.get(key) || [])),
  },
  {
    unit: 'relay/ringledger-relay.service',
    file: 'relay.env',
    isForHost: ({ groups }) => groups.length === 0,
  },
  {
    unit: 'sqs/ringledger-sqs.service',
    file: 'sqs.env',
    isForHost: ({ hasReplica }) => hasReplica,
  },
]

/** @throws LedgerError BAD_CONFIG */
export function rolesOf(read: ReadFile, host: InstallHost): Roles {
  const groups = brokerGroupsIn(read)
  const isOwn = (name: string): boolean => isHere(name, host.environment)
  const hasReplica = groups.some(
    (keys) => keys.has('dLegerSelfId') || peersIn(keys).some((peer) => isOwn(peer.host)),
  )
  const nameServers = hostsIn(groups.flatMap((keys) => splitList(keys.get('namesrvAddr') ?? '')))
  const hasNameServer = nameServers.some(isOwn)
  if (groups.length > 0 && !hasReplica && !hasNameServer) {
    const { hostName, addresses: own } = host.environment
    const named = new Set([...groups.flatMap(peersIn).map((peer) => peer.host), ...nameServers])
    reject(
      `the files are for ${[...named].join(', ')}, but this host is ${hostName} with ${own.join(', ')}\n` +
        'Behind NAT or under another name, set dLegerSelfId and brokerIP1 in its broker.conf.\n' +
        `The host of a relay gets no secrets: install only the subfolder ${CLIENT_FOLDER} or ${RELAY_FOLDER}, or a folder with relay.env.`,
    )
  }
  const relayOptions = /^RELAY_OPTIONS=(.*)/m.exec(read('relay.env') ?? '')?.[1]
  return { groups, hasReplica, hasNameServer, relayOptions }
}

/** `has`: whether the folder to install has a file. */
export function servicesOf(roles: Roles, has: (name: string) => boolean): Service[] {
  return SERVICES.filter(({ file, isForHost }) => has(file) && isForHost(roles))
}

export function peersIn(keys: Keys): readonly { id: string; host: string; port: number }[] {
  const peers = parsePeers(keys.get('dLegerPeers') ?? '')
  return typeof peers === 'string' ? reject(`dLegerPeers: ${peers}`) : peers
}

/** A local relay names no broker group. */
export function isLocalRelay({ relayOptions }: Roles): boolean {
  return relayOptions !== undefined && !/(^|['"\s])(-b|--brokerName)\b/.test(relayOptions)
}

function hostsIn(addresses: readonly string[]): string[] {
  const parsed = addresses.map((address) => parseHostPort(address))
  return [...new Set(parsed.flatMap((one) => (typeof one === 'string' ? [] : one.host)))]
}

function brokerGroupsIn(read: ReadFile): Keys[] {
  const text = read('broker.conf')
  if (text === undefined) return []
  const main = keysOf('broker.conf', text)
  const listed = main.get(CONFIG_PATHS_KEY)?.split(':').filter(Boolean)
  if (listed === undefined) return [main]
  return listed.map((path) => {
    const name = basename(path.trim())
    return keysOf(name, read(name) ?? reject(`broker.conf lists ${name}, which is missing`))
  })
}
