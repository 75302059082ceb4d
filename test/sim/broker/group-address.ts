/**
 * A group address behind a load balancer, and the promise that it gives: a rolling restart of a
 * healthy broker group moves the clients without failing a send or abandoning a long poll.
 */
import { ResponseCode, requestName } from '@ringledger/protocol'
import { isSend } from '../../../packages/broker/src/shared/leader-requests.ts'
import { DRAIN_TIMES } from '../../../packages/network/src/group/connection-drain.ts'
import { LONG_POLL_CODES } from '../../../packages/protocol/src/remoting/request-table.ts'
import { timeoutOf } from '../clients/client.ts'
import { ensure } from '../failure.ts'
import { SLOT_MS } from '../scheduler.ts'
import { awaitNoProblem } from './environment.ts'
import type { Exchange } from './history.ts'
import { type Cluster, type Nemesis, UsedRatio } from './nemesis.ts'
import type { SimNode } from './node.ts'
import { mayBeStored } from './producers.ts'
import type { Scenario } from './settings.ts'

/** Until the last stall has ended, and the connections of former leaders are drained. */
const SETTLE_MS = 3_000
/** A request that ends this soon without a response has crossed the reset on the wire. */
const CROSSING_MS = 100

/** Like a Kubernetes Service, it sends new connections to any ready replica. */
export function balanceGroupAddress({ wires, nodes }: Cluster): void {
  for (const [groupAddress, own] of Map.groupBy(nodes, ({ settings }) => settings.groupAddress)) {
    const [address = ''] = groupAddress.split(':')
    if (address !== '')
      wires.balancers.set(address, () => own.filter(isReady).map((one) => one.host))
  }
}

/** Ends the faults, and restarts each replica while the clients keep working. */
export async function restartOneByOne(
  group: Cluster,
  nemesis: Nemesis,
  awaitHealth: () => Promise<void>,
): Promise<void> {
  const { scenario, nodes, loop, history } = group
  // The other broker groups have no majority to spare, or their operator removes replicas.
  if (scenario.groupAddress === '' || scenario.members < 3 || nodes.length > scenario.members)
    return
  nemesis.healAll()
  for (const { process } of nodes) process?.cancelStallInDuty()
  // A new leader that recovers its state from a slow disk lets requests time out.
  for (const node of nodes) node.maxReadMs = 0
  await awaitHealth()
  await loop.pass(SETTLE_MS)
  await freeFullDisks(group)
  await awaitHealth()
  const first = history.exchanges.length
  history.isRestarting = true
  for (const node of nodes) {
    const { process } = node
    group.say('operator', `restarts ${node.name}`)
    node.stopInOrder()
    await awaitNoProblem(loop, () => (node.process === process ? `${node.name} stays` : undefined))
    await awaitHealth()
  }
  history.isRestarting = false
  const exchanges = history.exchanges.slice(first).filter(({ target, endedMs }) => {
    return target === scenario.groupAddress && endedMs > 0
  })
  checkSends(exchanges, scenario)
  if (scenario.clientsReconnect) checkLongPolls(exchanges)
  for (const node of nodes) node.maxReadMs = scenario.maxReadMs
  group.count('rollingRestarts')
}

/** `keepDisksTight` outlasts the faults, at a usage at which a disk that was full still is. */
async function freeFullDisks({ nodes, loop }: Cluster): Promise<void> {
  const isFull = ({ process }: SimNode) => process?.broker?.agent.context.diskFull() === true
  const full = nodes.filter((node) => node.disk.shownUsedRatio === UsedRatio.FORCED && isFull(node))
  if (full.length === 0) return
  // docs/operate/full-disk.md: "At 85% or less, the broker accepts sends again automatically"
  for (const { disk } of full) disk.shownUsedRatio = UsedRatio.EXPIRED
  await awaitNoProblem(loop, () => (full.some(isFull) ? 'a disk with space stays full' : undefined))
  for (const { disk } of full) disk.shownUsedRatio = UsedRatio.FORCED
  await loop.pass(SETTLE_MS)
}

function isReady({ process }: SimNode): boolean {
  return process?.isStarted === true && !process.isClosing && process.registration?.leaderId !== ''
}

function checkSends(exchanges: readonly Exchange[], scenario: Scenario): void {
  const { clientsReconnect, broker } = scenario
  const lastSendMs = new Map<string, number>()
  for (const exchange of exchanges.filter(({ request }) => isSend(request.code))) {
    const { client, askedMs, endedMs, response } = exchange
    const wasQuiet = askedMs - (lastSendMs.get(client) ?? 0) >= DRAIN_TIMES.quietMs - CROSSING_MS
    lastSendMs.set(client, askedMs)
    if (response === undefined) {
      // docs/design/group-address.md: "A further send can cross that reset."
      // docs/design/group-address.md: "Any connection without a send for 500 ms is reset, with the
      // same race."
      const mayCross = wasQuiet || !clientsReconnect
      ensure(mayCross && endedMs - askedMs <= CROSSING_MS, failureOf(exchange))
    } else if (broker.followersTakeSends && !awaitsRepair(exchange, scenario)) {
      const isUnavailable = response.code === ResponseCode.SERVICE_NOT_AVAILABLE
      // Only a producer that is over its quota, and gets this code anyway, may outlast a drain.
      const isTurnedAway =
        response.code === ResponseCode.SYSTEM_BUSY && response.remark?.includes('reconnect')
      ensure(!isTurnedAway || scenario.hasQuotas, failureOf(exchange))
      ensure(!isUnavailable && !mayBeStored(response), failureOf(exchange))
    }
  }
}

/** Deduplication must read the earlier copy, whose corruption nobody may have noticed until now. */
function awaitsRepair({ about, response }: Exchange, { faults }: Scenario): boolean {
  // docs/design/hot-path.md: "While the earlier copy is corrupt, the retry fails until it is
  // repaired."
  const isCorrupt = response?.remark?.includes('the log is corrupt') === true
  return isCorrupt && about.startsWith('once-') && faults.rot > 0
}

/** Java would wait 30 s for one that a reset cuts off. A new leader may respond late, though. */
function checkLongPolls(exchanges: readonly Exchange[]): void {
  for (const exchange of exchanges) {
    const { request, askedMs, endedMs, response } = exchange
    if (response !== undefined || !LONG_POLL_CODES.has(request.code)) continue
    const waitedMs = endedMs - askedMs
    // docs/design/group-address.md: "Any connection without a send for 500 ms is reset, with the
    // same race."
    // docs/design/group-address.md: "the response may come after the client's timeout"
    ensure(waitedMs <= CROSSING_MS || waitedMs > timeoutOf(request) - SLOT_MS, failureOf(exchange))
  }
}

function failureOf({ request, about, askedMs, response }: Exchange): string {
  const what = `${requestName(request.code)} ${about} at ${(askedMs / 1000).toFixed(3)} s`
  return `a rolling restart fails ${what}: ${response?.remark ?? 'no response'}`
}
