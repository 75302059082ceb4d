/** Starts the RingLedger broker on which kinds of messages are measured, with users or TLS. */
import { RequestCode, signed } from '@ringledger/protocol'
import { ask } from '../../../test/harness/name-server.ts'
import type { Access } from '../../../test/harness/queue-reads.ts'
import { QUEUES } from '../../scenarios/cluster/measure-send.ts'
import type { Broker } from '../flow/consumer-group.ts'
import { startGroup } from '../resilience/group.ts'
import { type CountedProcess, type CountMode, probeEnvironment } from './counts.ts'

export const ACCESS_MODES = ['plain', 'users', 'tls', 'users+tls'] as const
export type AccessMode = (typeof ACCESS_MODES)[number]

/** Its process is the leader's. */
export interface KindBroker extends Broker, CountedProcess {
  readonly nameServer: string
  readonly adminAccess?: Access
  readonly followerPids?: readonly number[]
  stop(): Promise<void>
}

export interface BrokerOptions {
  readonly mode?: AccessMode
  readonly nodes?: 1 | 3
  readonly settings?: Readonly<Record<string, string>>
  readonly checkout?: string | undefined
  /** Absent: cells do not report counts per message. */
  readonly counts?: CountMode
}

const ADMIN = { accessKey: 'admin', secretKey: 'admin-secret' }
/** Not a super user, whose requests would skip the ACL. */
const USER = { accessKey: 'bench', secretKey: 'bench-secret' }

export async function startBroker(options: BrokerOptions): Promise<KindBroker> {
  const { mode = 'plain', nodes = 1, settings = {}, checkout, counts } = options
  const hasUsers = mode.includes('users')
  const cluster = await startGroup({
    nodes,
    settings,
    queues: QUEUES,
    ...(counts && { environment: probeEnvironment(counts) }),
    ...(hasUsers && { credentials: ADMIN }),
    ...(checkout !== undefined && { checkout: () => checkout }),
  })
  try {
    const id = await cluster.leader()
    const address = cluster.addressOf(id)
    if (hasUsers) await createUser(address)
    return {
      address,
      brokerName: cluster.name,
      access: { isSecure: mode.includes('tls'), ...(hasUsers && { credentials: USER }) },
      ...(hasUsers && { adminAccess: { credentials: ADMIN } }),
      followerPids: cluster.ids.filter((one) => one !== id).map((one) => cluster.pidOf(one)),
      nameServer: cluster.nameServer,
      pid: cluster.pidOf(id),
      ...(counts && { probeDirectory: cluster.directory }),
      stop: () => cluster.stop(),
    }
  } catch (error) {
    await cluster.stop()
    throw error
  }
}

async function createUser(address: string): Promise<void> {
  const create = (code: number, ext: Record<string, string>, body: object) =>
    ask(address, signed({ code, ext, body: Buffer.from(JSON.stringify(body)) }, ADMIN))
  const { accessKey: username, secretKey: password } = USER
  await create(RequestCode.AUTH_CREATE_USER, { username }, { password })
  const entries = ['Topic:*', 'Group:*'].map((resource) => {
    return { resource, actions: ['All'], decision: 'Allow' }
  })
  const policies = [{ policyType: 'Custom', entries }]
  await create(RequestCode.AUTH_CREATE_ACL, { subject: `User:${username}` }, { policies })
}
