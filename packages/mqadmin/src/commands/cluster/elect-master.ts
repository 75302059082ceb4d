/**
 * electMaster: transfers the leadership of a broker group to one of its followers. Apache's command
 * sends the request to a controller; this one sends it to the current leader, or through a follower
 * if the leader does not respond. Invariant: a request expires before this command gives up on it.
 */

import type { RaftGroupView } from '@ringledger/engine/membership-steps'
import {
  parseJsonBody,
  type RemotingCommand,
  RequestCode,
  ResponseCode,
} from '@ringledger/protocol'
import type { Admin } from '../../client/admin.ts'
import { type AdminCommand, count } from '../../client/command.ts'
import { RejectedError, SilentError } from '../../client/errors.ts'
import { findUnfitSuccessor } from '../../doctor/servers/replica-findings.ts'
import { type Broker, leaderOf, onlyBrokerGroup } from '../../queries/queries.ts'
import { ReplicaChecks } from './preconditions.ts'

interface Options {
  readonly controllerAddress?: string
  readonly brokerId: number
  readonly brokerName?: string
  readonly clusterName?: string
  readonly skipChecks?: boolean
}

/** A replica that takes longer is probably stalled, so the next one is tried. */
const PROBE_TIMEOUT_MS = 2_000
const EXPIRY_MS = 4_000
/** A broker responds within 3 s of starting a transfer. */
const TIMEOUT_MS = EXPIRY_MS + 4_000

export const electMaster: AdminCommand<Options> = {
  name: 'electMaster',
  summary: 'Transfer the leadership of a broker group to one of its followers.',
  options: [
    {
      flags: '-a, --controllerAddress <address>',
      description: 'any replica, host:port (default: from the name server)',
    },
    {
      flags: '-b, --brokerId <id>',
      description: 'broker id of the new leader, as shown by clusterList',
      required: true,
      parse: count(1),
    },
    {
      flags: '--brokerName <name>',
      description: 'the broker group, if there are several (also -bn)',
    },
    { flags: '-c, --clusterName <cluster>', description: 'the cluster of the broker group' },
    {
      flags: '--skipChecks',
      description: 'even in a split brain, or if that follower is degraded',
    },
  ],
  example: 'electMaster -b 2',
  async run(admin, options, progress) {
    const { brokerId, controllerAddress } = options
    const checks = new ReplicaChecks(admin, options.skipChecks, progress)
    const term =
      controllerAddress === undefined
        ? await electInGroup(admin, options, checks)
        : await electAt(admin, { address: controllerAddress }, options, checks)
    return {
      json: { brokerId, term },
      sections: [{ kind: 'text', text: `broker ${brokerId} is now the leader, in term ${term}` }],
    }
  },
}

async function electInGroup(
  admin: Admin,
  options: Options,
  checks: ReplicaChecks,
): Promise<number> {
  const group = await onlyBrokerGroup(admin, options)
  for (const [, address] of [...group.addresses].sort(([left], [right]) => left - right)) {
    try {
      return await electAt(
        admin,
        { address, group, probeTimeoutMs: PROBE_TIMEOUT_MS },
        options,
        checks,
      )
    } catch (error) {
      if (!(error instanceof SilentError || error instanceof RejectedError)) throw error
      const { CONTROLLER_NOT_LEADER } = ResponseCode
      if (error instanceof RejectedError && error.code !== CONTROLLER_NOT_LEADER) throw error
      admin.forget(address)
    }
  }
  // The leader may be merely busy, with no follower to forward the request.
  return await electAt(admin, { address: leaderOf(group), group }, options, checks)
}

interface Target {
  readonly address: string
  /** If the name servers have named the address. */
  readonly group?: Broker
  readonly probeTimeoutMs?: number
}

/** Returns the new leader's term. */
async function electAt(
  admin: Admin,
  { address, group, probeTimeoutMs }: Target,
  { brokerId, brokerName, clusterName }: Options,
  checks: ReplicaChecks,
): Promise<number> {
  const probe = await probeAt(admin, address, probeTimeoutMs)
  const view = probe?.body.length ? (parseJsonBody(probe.body) as Partial<RaftGroupView>) : {}
  // This asks every replica, so it would delay the remedy for a leader that does not respond.
  if (group !== undefined && view.leads) await checks.requireOneLeader(group)
  await checks.requireAt(address, findUnfitSuccessor(brokerId))
  const nowMs = probe && (await probeAt(admin, address, probeTimeoutMs))?.ext.monotonicMs
  const ext = {
    brokerId,
    designateElect: true,
    forward: true,
    ...(nowMs === undefined ? {} : { expiresAtMonotonicMs: Number(nowMs) + EXPIRY_MS }),
    ...(brokerName === undefined ? {} : { brokerName }),
    ...(clusterName === undefined ? {} : { clusterName }),
  }
  const request = { code: RequestCode.CONTROLLER_ELECT_MASTER, ext, timeoutMs: TIMEOUT_MS }
  return Number((await admin.invokeBroker(address, request)).ext.masterEpoch)
}

/** The broker's clock and replicas, if it reports them. @throws SilentError */
async function probeAt(
  admin: Admin,
  address: string,
  timeoutMs: number | undefined,
): Promise<RemotingCommand | undefined> {
  try {
    return await admin.invokeBroker(address, { code: RequestCode.GET_MEMBERS, timeoutMs })
  } catch (error) {
    if (error instanceof RejectedError) return undefined
    throw error
  }
}
