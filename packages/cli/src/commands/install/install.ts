/**
 * `ringledger install`: sets up one host from the unpacked package and the folder of `ringledger
 * configure`. Invariant: repeating it completes an interrupted run, and restarts nothing.
 */
import { basename, join, resolve } from 'node:path'
import { formatHostPort, type HostPort, LedgerError, splitList } from '@ringledger/base'
import { isHere } from '@ringledger/config'
import { LISTEN_PORT, reject } from '../configure/broker-group-plan.ts'
import type { Keys } from '../configure/folder.ts'
import { DEFAULT_DIRECTORY } from '../configure/site-settings.ts'
import { sayFailure } from '../lifecycle.ts'
import { type InstallHost, systemHost } from './host.ts'
import type { InstallOptions } from './options.ts'
import { isLocalRelay, peersIn } from './services.ts'
import { type Plan, planInstall, type Step, USER } from './steps.ts'
import { UNIT_DIRECTORY } from './unit-files.ts'

const LOAD_ADMIN = `. ${DEFAULT_DIRECTORY}/admin.env`
const WAIT_SECONDS = 60
/** For replicas that are just starting. The first hosts of a cluster wait all of it. */
const PROBE_SECONDS = 10
const PROBE_PAUSE_MS = 500
const OTHER_PROGRAMS = [
  ['haproxy.cfg', 'Clients need HAProxy with haproxy.cfg (docs/operate/failover.md).'],
  ['keepalived.conf', 'Clients need keepalived with keepalived.conf (docs/operate/failover.md).'],
] as const

/** Resolves with the exit code, which says whether this host is installed. */
export async function runInstall(
  folder: string,
  { dryRun }: InstallOptions,
  host: InstallHost = systemHost(),
): Promise<number> {
  try {
    if (!dryRun && !host.isSuperuser) reject('run this command as root')
    const plan = planInstall(resolve(folder), host)
    for (const step of plan.steps) {
      host.say(`  ${step.text}`)
      if (!dryRun) take(step)
    }
    for (const name of plan.kept) {
      host.say(`Kept ${DEFAULT_DIRECTORY}/${name}, although ${join(folder, name)} differs.`)
    }
    for (const unit of plan.keptUnits) {
      host.say(`Kept your own ${UNIT_DIRECTORY}/${unit}. To get that of the package, remove it.`)
    }
    if (dryRun) host.say('Nothing has changed. To take these steps, omit --dry-run.')
    else await sayWhatIsNext(plan, host)
    return 0
  } catch (error) {
    const isDenied = (error as NodeJS.ErrnoException).code === 'EACCES'
    const denied = new LedgerError(
      'BAD_CONFIG',
      `${(error as Error).message}: run this command as root`,
    )
    return sayFailure('install', isDenied ? denied : error)
  }
}

function take(step: Step): void {
  try {
    step.take()
  } catch (error) {
    const lines = [
      `${step.text} failed: ${(error as Error).message}`,
      "Remove the cause, and repeat this command. The units' log: journalctl -u 'ringledger-*'",
    ]
    throw new LedgerError('BAD_CONFIG', lines.join('\n'), { cause: error })
  }
}

async function sayWhatIsNext(plan: Plan, host: InstallHost): Promise<void> {
  const { units, roles, names } = plan
  host.say(`Running: ${units.map((unit) => basename(unit, '.service')).join(', ')}.`)
  for (const [name, line] of OTHER_PROGRAMS) if (names.includes(name)) host.say(line)
  if (roles.groups.length === 0) {
    host.say(
      isLocalRelay(roles)
        ? 'Next: give the applications of this host the relay as their only name server, by default 127.0.0.1:9876, without TLS.'
        : 'Next: check the group address on a broker host, with mqadmin doctor.',
    )
    return
  }
  const others = roles.groups
    .slice(0, 1)
    .flatMap(addressesToProbe)
    .filter((peer) => !isHere(peer.host, host.environment))
  const absent = (await absentOf(others, host)).map((peer) => formatHostPort(peer))
  if (absent.length > 0) {
    host.say(
      `Next: install on the other hosts. No replica accepts connections at ${absent.join(', ')}; if one runs there, check the firewall.`,
    )
  } else if (roles.groups.some((keys) => keys.get('joinsGroup') === 'true')) {
    host.say(
      'Next: add a new replica with mqadmin addMember (docs/operate/maintenance.md), or a standby site with mqadmin site add.',
    )
  } else if (names.includes('admin.env')) {
    awaitCluster(plan, host)
  } else {
    host.say('Next: check the cluster with mqadmin doctor.')
  }
}

async function absentOf(peers: readonly HostPort[], host: InstallHost): Promise<HostPort[]> {
  const probe = async (some: readonly HostPort[]): Promise<HostPort[]> => {
    const accepting = await Promise.all(some.map((peer) => host.accepts(peer)))
    return some.filter((_, at) => !accepting[at])
  }
  const endMs = host.monotonicMs() + PROBE_SECONDS * 1000
  let absent = await probe(peers)
  if (absent.length > 0) host.say(`Waiting up to ${PROBE_SECONDS} s for the other replicas.`)
  while (absent.length > 0 && host.monotonicMs() < endMs) {
    await host.pause(PROBE_PAUSE_MS)
    absent = await probe(absent)
  }
  return absent
}

/** A probe of the replication port is logged as a warning, but a witness has no other. */
function addressesToProbe(keys: Keys): HostPort[] {
  const witnessIds = splitList(keys.get('dLegerWitnesses') ?? '')
  const listenPort = Number(keys.get('listenPort') ?? LISTEN_PORT)
  return peersIn(keys).map(({ id, host, port }) => ({
    host,
    port: witnessIds.includes(id) ? port : listenPort,
  }))
}

function awaitCluster({ isFromInstalled }: Plan, host: InstallHost): void {
  host.say(`Waiting up to ${WAIT_SECONDS} s for the cluster.`)
  const script = `${LOAD_ADMIN} && mqadmin doctor --wait ${WAIT_SECONDS} && mqadmin clusterList --own-addresses`
  // Not as root, because the servers' user can write the file that this runs.
  const { isOk, output } = host.run(['runuser', '-u', USER, '--', 'sh', '-c', script])
  host.say(output)
  if (isOk && isFromInstalled) return
  host.say(
    isOk
      ? 'Next: create users and check the failover (docs/operate/three-servers.md). The leader has broker id 0. On its host, start with:'
      : 'This host is installed, but the cluster is not ready. Next: check it with mqadmin doctor, after:',
  )
  host.say(`  ${LOAD_ADMIN}`)
}
