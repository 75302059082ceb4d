/**
 * Keeps a server without users off the network. Invariant: unless `allowAnonymous=true`, such a
 * server listens on loopback, and one that is meant for a network fails instead of becoming
 * unreachable.
 */

import { isIP } from 'node:net'
import {
  type ConfigRemarks,
  isLoopbackHost,
  parseHostPort,
  parseReportedAddress,
  splitList,
} from '@ringledger/base'
import { type BrokerKeys, parsePeers } from '@ringledger/settings'
import type { ConfigEnvironment } from '../environment.ts'
import { type ConfigSource, writtenEntry } from '../source.ts'

const LOOPBACK = '127.0.0.1'
/** The image sets it: a container's loopback address is of no use to a published port. */
const CONTAINER_VARIABLE = 'RINGLEDGER_CONTAINER'
const REMEDIES =
  'Set authenticationEnabled=true with users (docs/operate/anonymous-access.md), or ' +
  'allowAnonymous=true to give full access to everybody who reaches its ports'

interface AccessKeys {
  readonly authenticationEnabled: boolean
  readonly allowAnonymous: boolean
  readonly aclEnable?: boolean
}

/** What shows that a server is meant for a network, and the setting whose line the error names. */
type Evidence = readonly [key: string, text: string]

export function requiresUsers(keys: AccessKeys): boolean {
  return keys.authenticationEnabled || keys.aclEnable === true
}

export function staysOnLoopback(keys: AccessKeys): boolean {
  return !requiresUsers(keys) && !keys.allowAnonymous
}

/** For the log of a server that listens on loopback although nobody has chosen that. */
export function loopbackNote(keys: AccessKeys, source: ConfigSource): string | undefined {
  if (!staysOnLoopback(keys) || writtenEntry(source, 'bindAddress') !== undefined) return undefined
  return `other hosts cannot connect, because this server requires no user. ${REMEDIES}`
}

/** Returns the addresses of a broker for which `staysOnLoopback` holds. */
export function confineBroker(
  keys: BrokerKeys,
  source: ConfigSource,
  environment: ConfigEnvironment,
  remarks: ConfigRemarks,
): Partial<BrokerKeys> {
  const peers = parsePeers(keys.dLegerPeers)
  const members = typeof peers === 'string' ? [] : peers
  const ownHost = members.find(({ id }) => id === keys.dLegerSelfId)?.host
  const isBound = writtenEntry(source, 'bindAddress') !== undefined
  const brokerIP1 = keys.brokerIP1 || addressOf(isBound ? keys.bindAddress : ownHost)
  const bindAddress = isBound ? keys.bindAddress : addressOf(brokerIP1)
  const hosts: Partial<Record<keyof BrokerKeys, string[]>> = {
    bindAddress: [bindAddress],
    metricsPromExporterHost:
      keys.metricsExporterType === 'DISABLE' ? [] : splitList(keys.metricsPromExporterHost),
    // Whoever has chosen the address to listen on expects no other to be reachable.
    ...(!isBound && {
      brokerIP1: [brokerIP1],
      dLegerPeers: members.map(({ host }) => host),
      namesrvAddr: hostsIn(keys.namesrvAddr),
      groupAddress: hostsIn(keys.groupAddress),
    }),
  }
  const key = (Object.keys(hosts) as (keyof BrokerKeys)[]).find(
    (one) => !hosts[one]?.every(isLoopbackHost),
  )
  let evidence: Evidence | undefined = key && [key, `${key}=${keys[key]} is meant for a network`]
  if (!isBound) evidence ??= containerEvidence(environment)
  if (!isBound && members.length > 1 && ownHost && addressOf(ownHost) !== bindAddress) {
    evidence ??= ['brokerIP1', `brokerIP1=${brokerIP1} and dLegerPeers need two addresses`]
  }
  if (evidence === undefined) return { brokerIP1, bindAddress }
  if (!environment.startsNoServer) report('broker', evidence, source, remarks)
  return {}
}

/**
 * Returns the address of a name server for which `staysOnLoopback` holds. `knownBrokers` returns
 * the addresses in its KV configuration.
 */
export function confineNameServer(
  keys: { readonly bindAddress: string; readonly kvConfigPath: string },
  knownBrokers: () => readonly string[],
  source: ConfigSource,
  environment: ConfigEnvironment,
  remarks: ConfigRemarks,
): string {
  const { bindAddress, kvConfigPath } = keys
  if (writtenEntry(source, 'bindAddress') !== undefined) {
    const text = `bindAddress=${bindAddress} is meant for a network`
    if (!isLoopbackHost(bindAddress)) report('name server', ['bindAddress', text], source, remarks)
    return bindAddress
  }
  const remote = knownBrokers().find((address) => {
    const parsed = parseReportedAddress(address)
    return typeof parsed !== 'string' && !isLoopbackHost(parsed.host)
  })
  const evidence: Evidence | undefined =
    remote === undefined
      ? containerEvidence(environment)
      : ['kvConfigPath', `${kvConfigPath} lists the broker ${remote} on a network`]
  if (evidence !== undefined) report('name server', evidence, source, remarks)
  return LOOPBACK
}

function containerEvidence({ variables }: ConfigEnvironment): Evidence | undefined {
  if (variables[CONTAINER_VARIABLE] !== 'true') return undefined
  return ['', "a container's ports are meant for a network"]
}

function report(
  server: string,
  [key, text]: Evidence,
  source: ConfigSource,
  remarks: ConfigRemarks,
): void {
  const isListened = key === 'bindAddress' || key === 'metricsPromExporterHost'
  const local = `For this host alone, set ${isListened ? key : 'bindAddress'}=${LOOPBACK}`
  const message = `${text}, but this ${server} requires no user. ${REMEDIES}. ${local}`
  remarks.problems.push({ line: writtenEntry(source, key)?.line ?? 0, message })
}

/** `host` itself if it is a loopback address, and otherwise the usual one. */
function addressOf(host = ''): string {
  return isIP(host) !== 0 && isLoopbackHost(host) ? host : LOOPBACK
}

function hostsIn(list: string): string[] {
  return splitList(list)
    .map(parseHostPort)
    .flatMap((address) => (typeof address === 'string' ? [] : address.host))
}
