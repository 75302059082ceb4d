/** `ringledger relay`: serves as a local relay, or as group addresses, until a signal stops it. */
import { homedir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { eventLogOf, Guard, logEvent, openFileLimit, sinkOf } from '@ringledger/base'
import { loadRelayConfig } from '@ringledger/config/relay'
import { readOverrides } from '@ringledger/config/source'
import { describeTls } from '@ringledger/config/tls'
import { isPortShared, metricsAccessOf } from '@ringledger/network'
import type { RelayedGroup } from '@ringledger/relay'
import {
  MemoryPool,
  NameServers,
  openGroupAddresses,
  openLocalRelay,
  serveProbes,
} from '@ringledger/relay'
import { Command } from 'commander'
import { announce, closeOnSignals, sayFailure } from '../commands/lifecycle.ts'
import { registerServer } from '../commands/process-records.ts'
import { openLog, sayRelease } from '../log.ts'
import {
  brokerGroupsOf,
  localEndpointOf,
  nameServersOf,
  type RelayOptions,
  relayCommand,
} from './options.ts'
import { replaceRelay } from './replace.ts'

/** For name servers, replicas and probes, and for connections that are being replaced. */
const OWN_FILES = 256
/** A local relay does not know its number of ports. None may take more than this share of the files. */
const LOCAL_SHARES = 4

/** Resolves with undefined while the relay runs. */
export async function relayMain(argv: readonly string[]): Promise<undefined> {
  const command = relayCommand(new Command('ringledger relay')).parse(argv.slice(1), {
    from: 'user',
  })
  try {
    const options = command.opts<RelayOptions>()
    if (options.replace !== undefined) {
      await replaceRelay(options.replace)
      process.exit(0)
    }
    await start(options, readOverrides(command.args))
  } catch (error) {
    // Ports that are already open would keep the process alive.
    process.exit(sayFailure('relay', error))
  }
}

async function start(options: RelayOptions, overrides: Record<string, string>): Promise<void> {
  const local = localEndpointOf(options)
  const endpoints = local === undefined ? brokerGroupsOf(options) : []
  const addresses = nameServersOf(options)
  const config = loadRelayConfig(options.configFile, overrides, process.env, local !== undefined)
  const logger = await openLog()
  const log = sinkOf(logger)
  sayRelease(logger)
  for (const line of config.warnings) logEvent(log, line, 'config.warning')
  const poolBytes = (options.maxMemory * 1024 * 1024) / 2
  const pools = { requests: new MemoryPool(poolBytes), responses: new MemoryPool(poolBytes) }
  const maxFiles = Math.max(openFileLimit() - OWN_FILES, openFileLimit() / 2)
  const canServe = Promise.withResolvers<void>()
  const nameServers = new NameServers(addresses, config.nameServerTls)
  const encryptsEveryHop = local !== undefined && config.nameServerTls !== undefined
  const shared = {
    ...{ nameServers, log, pools, tls: { ...config.tls, encryptsEveryHop } },
    clientTimeoutMs: options.clientTimeout,
    maxConnections: maxFiles / 2 / (endpoints.length || LOCAL_SHARES),
    onLeader: canServe.resolve,
  }
  const directory = options.stateDir ?? process.env.STATE_DIRECTORY?.split(':')[0]
  const ports =
    local === undefined
      ? await openGroupAddresses(endpoints, shared, directory)
      : await openLocalRelay(local, shared, directory ?? join(homedir(), '.ringledger', 'relay'))
  const state = {
    isStopping: false,
    guard: new Guard(eventLogOf(log)),
    get groups(): RelayedGroup[] {
      return [...ports.groups]
    },
    get nameServerProblem(): string {
      return nameServers.problem
    },
    get memoryBytes(): number {
      return pools.requests.usedBytes + pools.responses.usedBytes
    },
  }
  const { metrics } = options
  const service = { name: 'metrics', nameServers: addresses, log }
  // A relay cannot tell whether the cluster has users. Its metrics name only broker groups.
  const access = metrics && metricsAccessOf({ ...metrics, hasUsers: false }, process.env)
  const probes = metrics && (await serveProbes(state, metrics, service, access))
  const close = async (): Promise<void> => {
    // A load balancer must not take a host out whose successor serves.
    if (metrics && (await isPortShared(metrics))) probes?.close()
    else {
      state.isStopping = true
      await delay(options.stopDelay)
    }
    await ports.close()
    await nameServers.close()
  }
  closeOnSignals({ close }, logger, () => options.stopDelay)
  registerServer()
  const { server } = config.tls
  log('info', server.mode === 'disabled' ? 'TLS: passed through' : describeTls(server))
  announce('listening')
  if (local !== undefined) void nameServers.reached.then(canServe.resolve)
  void canServe.promise.then(() => announce('serving'))
}
