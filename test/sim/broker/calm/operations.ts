/** The planned operations of docs/operate, with the shipped commands. Each must succeed. */
import type { Credentials } from '@ringledger/protocol'
import { RequestCode } from '@ringledger/protocol'
import type { AdminCommand } from '../../../../packages/mqadmin/src/client/command.ts'
import { doctor } from '../../../../packages/mqadmin/src/commands/cluster/doctor.ts'
import { electMaster } from '../../../../packages/mqadmin/src/commands/cluster/elect-master.ts'
import { replaceMember } from '../../../../packages/mqadmin/src/commands/cluster/members.ts'
import { deleteExpiredCommitLog } from '../../../../packages/mqadmin/src/commands/storage/clean-store.ts'
import { SimClient } from '../../clients/client.ts'
import { ensure } from '../../failure.ts'
import type { BrokerGroup } from '../broker-group.ts'
import { type Command, runCommand } from '../cluster/mqadmin.ts'
import { awaitNoProblem, type Shared } from '../environment.ts'
import type { SimNode } from '../node.ts'
import { ADMIN, addressOf, pick } from '../settings.ts'
import type { Operation } from './scenario.ts'

const COMMAND_LIMIT_MS = 90_000
/** docs/operate/maintenance.md: "Let a removed replica run for another 30 s" */
const REMOVED_MS = 30_000
/** docs/guarantees.md: "leave 5 s between two steps" */
const GO_STEP_MS = 5_000
const FOREVER_MS = 2 ** 40
const [OLD_USER, NEW_USER] = ['node', 'node2'].map((accessKey) => {
  return { accessKey, secretKey: `${accessKey}-password` }
})

export const OPERATE: Readonly<
  Record<Exclude<Operation, 'keys'>, (group: BrokerGroup) => Promise<void>>
> = {
  restart: restartOneByOne,
  electMaster: async (group) => {
    const next = pick(
      group.random,
      group.members.filter((node) => node !== group.leader),
    )
    await run(group, electMaster, { brokerName: group.name, brokerId: next.number + 1 })
    await letGoResume(group)
  },
  replacement: async (group) => {
    const { members, nodes, scenario, loop, name: brokerName } = group
    const old = pick(group.random, [...members, await leaderOf(group)])
    const spare = nodes.at(-1) as SimNode
    const place = {
      memberId: spare.name,
      memberAddress: `${addressOf(scenario, spare.number)}:40911`,
    }
    await run(group, replaceMember, { brokerName, oldId: old.name, ...place })
    loop.plan(loop.director, REMOVED_MS, () => old.stopInOrder(FOREVER_MS))
    await letGoResume(group)
  },
  retention: async (group) => {
    const { settings } = await leaderOf(group)
    for (const node of group.members) {
      const brokerAddr = `${addressOf(group.scenario, node.number)}:${settings.listenPort}`
      await run(group, deleteExpiredCommitLog, { brokerAddr })
    }
    await awaitNoProblem(group.loop, () => {
      return group.history.deletedBelow > 0 ? undefined : `${group.name} deletes no segment`
    })
  },
}

/** `electMaster` ends with the election, a moment before the new leader serves. */
async function leaderOf(group: BrokerGroup): Promise<SimNode> {
  await awaitNoProblem(group.loop, () => (group.leader ? undefined : `${group.name} has no leader`))
  return group.leader as SimNode
}

/** Before the first start: the brokers sign as a user of their own. */
export function giveBrokersKeys(groups: readonly BrokerGroup[]): void {
  configure(groups, OLD_USER)
}

/** docs/operate/security.md: "After each row, restart the name servers and brokers of all sites" */
export async function changeKeys(world: Shared, groups: readonly BrokerGroup[]): Promise<void> {
  for (const [inner, alternate] of [[OLD_USER, NEW_USER], [NEW_USER, OLD_USER], [NEW_USER]]) {
    configure(groups, inner, alternate)
    for (const address of world.nameServers.addresses) {
      world.nameServers.restartAt(address, world.random() * 1_000)
      await run(world, doctor, { wait: 60 })
    }
    await Promise.all(groups.map(restartOneByOne))
  }
  for (const group of groups) {
    const admin = new SimClient(group, 'operator')
    admin.credentials = ADMIN
    await admin.insist({
      code: RequestCode.AUTH_DELETE_USER,
      ext: { username: OLD_USER.accessKey },
    })
  }
}

function configure(
  groups: readonly BrokerGroup[],
  innerCredentials: Credentials,
  alternate?: Credentials,
): void {
  const firstUsers = [ADMIN, innerCredentials, ...(alternate ? [alternate] : [])]
  for (const { settings } of groups.flatMap(({ nodes }) => nodes)) {
    if (settings.access === undefined) continue
    const access = {
      ...settings.access,
      firstUsers,
      innerCredentials,
      alternateCredentials: alternate,
    }
    Object.assign(settings, { access })
  }
}

async function restartOneByOne(group: BrokerGroup): Promise<void> {
  const { loop, random } = group
  const ranks = new Map(group.members.map((node) => [node, random()]))
  for (const node of group.members.sort((left, right) => ranks.get(left) - ranks.get(right))) {
    const { process } = node
    group.say('operator', `restarts ${node.name}`)
    node.stopInOrder()
    await awaitNoProblem(loop, () => {
      return node.process !== process && node.process?.isStarted
        ? undefined
        : `${node.name} does not restart`
    })
    await run(group, doctor, { wait: 60 })
    await letGoResume(group)
  }
}

async function letGoResume({ scenario, loop }: BrokerGroup): Promise<void> {
  if (scenario.calm?.dialect === 'go') await loop.pass(GO_STEP_MS)
}

export async function run<Options extends object>(
  world: Shared,
  command: AdminCommand<Options>,
  options: Options,
): Promise<void> {
  const { name } = command
  const invoke: Command['run'] = async (admin, progress) => {
    const view = await command.run(admin, options, progress)
    ensure(!view.exitCode, `${name} fails on a calm day: ${JSON.stringify(view.json)}`)
    return view
  }
  const { outcome, text } = await runCommand(
    world,
    { name, options, run: invoke },
    COMMAND_LIMIT_MS,
  )
  ensure(outcome === 'done', `${name} fails on a calm day: ${text}`)
}
