/**
 * The drills of test/standby with their times, and what a standby site that cannot keep up costs
 * the primary. The sites swap their roles with each disaster.
 */
import { RequestCode } from '@ringledger/protocol'
import { topicRequest } from '../../../test/harness/name-server.ts'
import { anonymousBytes } from '../../../test/load/process-memory.ts'
import { Applications, USER } from '../../../test/standby/applications.ts'
import { DISASTERS, survive, switchOver } from '../../../test/standby/drills.ts'
import { noSiteLab, type SiteLab, withSiteLab } from '../../../test/standby/lab.ts'
import { EAST, otherThan, type Site, WEST } from '../../../test/standby/sites.ts'
import { type SendLoadOptions, sendLoad } from '../../load/send-load.ts'
import { median } from '../../reports/median.ts'
import { BODY_BYTES, QUEUES, target } from '../cluster/measure-send.ts'
import { type Context, type MetricsSnapshot, numberParameter, type Scenario } from '../scenario.ts'

const MIB = 2 ** 20
const DRILLS = ['switchover', ...DISASTERS, 'cost']
const GOALS: MetricsSnapshot = {
  longestPauseMs: 2_000,
  firstSendMs: 10_000,
  lackedMs: 1_000,
  p99Share: 1.2,
  growthBytes: 64 * MIB,
}
/** Until replicas that were just added have connected and got their first window of entries. */
const SETTLE_SECONDS = 6
const SAMPLES = 4
const TOPIC = 'cost'
const FLOOD_BYTES = 384 * MIB
const FLOOD_BODY_BYTES = 64 * 1024

export const scenario: Scenario = {
  title: 'a standby site 60 ms away: switchover, promotion, and the cost of a slow or cut link',
  plots: [],
  parameters: { drills: DRILLS.join(','), pairs: '2' },
  run: async (context) => {
    const drills = (context.parameters.drills ?? '').split(',')
    const unknown = drills.find((name) => !DRILLS.includes(name))
    if (unknown !== undefined) throw new Error(`there is no drill ${unknown}; there are ${DRILLS}`)
    const problem = noSiteLab()
    if (problem !== false) throw new Error(problem)
    await withSiteLab((lab) => runDrills(lab, drills, context))
  },
}

async function runDrills(lab: SiteLab, drills: readonly string[], context: Context): Promise<void> {
  let at = 0
  const measure = async (group: string, label: string, drill: () => Promise<MetricsSnapshot>) => {
    context.show(`${group}: ${label}`)
    const figures = await drill()
    context.point({ group, at: at++, label, figures })
    const missed = Object.entries(GOALS).filter(([name, limit]) => (figures[name] ?? 0) > limit)
    context.missed(missed.map(([name, limit]) => `${label}: ${name} is above ${limit}`))
  }
  const applications = new Applications(lab)
  await lab.setUp()
  await applications.provision()
  if (drills.some((name) => name !== 'cost')) await applications.start(WEST)
  if (drills.includes('switchover'))
    await measure('switchover', 'there and back', () => switchOver(lab, applications))
  let primary = EAST
  for (const [count, disaster] of DISASTERS.filter((name) => drills.includes(name)).entries()) {
    if (count > 0) await applications.start(otherThan(primary))
    await measure('promotion', disaster, () => survive(lab, applications, primary, disaster))
    primary = otherThan(primary)
  }
  await applications.stop()
  if (!drills.includes('cost')) return
  await lab.askLeaders(primary, [topicRequest(TOPIC, QUEUES, '')])
  const latency = () => compareLatency(lab, primary, numberParameter(context, 'pairs'))
  const memory = async () => ({ growthBytes: await memoryGrowthBytes(lab, primary) })
  // Latency comes first, because the disk stays busy for a while after a flood.
  lab.network.cutLink()
  await measure('latency', 'cut off', latency)
  lab.network.restoreLink()
  lab.network.limitLink(1)
  await measure('latency', '1 Mbit/s', latency)
  await measure('memory', '1 Mbit/s', memory)
  lab.network.cutLink()
  await measure('memory', 'cut off', memory)
}

/** The standby replicas are removed and added in turn, so that other work on the machine hits both. */
async function compareLatency(
  lab: SiteLab,
  primary: Site,
  pairs: number,
): Promise<MetricsSnapshot> {
  const p99Ms = { remove: [] as number[], add: [] as number[] }
  for (let pair = 0; pair < pairs; pair++) {
    for (const change of ['remove', 'add'] as const) {
      const leaders = await lab.leaders(primary)
      await changeStandby(lab, leaders, otherThan(primary), change)
      for (let sample = 0; sample < SAMPLES; sample++) {
        const load = { rate: 500, warmupSeconds: sample === 0 ? SETTLE_SECONDS : 0.25, seconds: 2 }
        const results = await Promise.all(leaders.map((leader) => send(leader, BODY_BYTES, load)))
        p99Ms[change].push(...results.map(({ latency }) => latency.p99Ms))
      }
    }
  }
  const [withoutP99Ms, withP99Ms] = [median(p99Ms.remove), median(p99Ms.add)]
  return { withoutP99Ms, withP99Ms, p99Share: withP99Ms / withoutP99Ms }
}

async function changeStandby(
  lab: SiteLab,
  leaders: readonly string[],
  standby: Site,
  change: string,
): Promise<void> {
  for (const [group, leader] of leaders.entries()) {
    for (const [at, host] of standby.brokers.entries()) {
      const ext = {
        change,
        id: `n${standby === EAST ? at : at + 3}`,
        address: `${host}:${40911 + 10 * group}`,
      }
      await lab.ask(leader, { code: RequestCode.CHANGE_MEMBERS, ext })
    }
  }
}

/** Of a leader, during the second of two floods. The first one fills its buffers of a fixed size. */
async function memoryGrowthBytes(lab: SiteLab, primary: Site): Promise<number> {
  const [leader = ''] = await lab.leaders(primary)
  const flood = async (): Promise<number> => {
    await send(leader, FLOOD_BODY_BYTES, {
      window: 4,
      warmupSeconds: 0,
      seconds: 300,
      messages: FLOOD_BYTES / FLOOD_BODY_BYTES,
    })
    return anonymousBytes(lab.brokerAt(leader.split(':')[0]!).pid!)
  }
  const beforeBytes = await flood()
  return Math.max(0, (await flood()) - beforeBytes)
}

async function send(
  address: string,
  bodyBytes: number,
  load: Omit<SendLoadOptions, 'address' | 'templates' | 'connections'>,
) {
  const result = await sendLoad({
    ...target(address, TOPIC, bodyBytes, USER),
    access: { isSecure: true },
    ...load,
  })
  if (result.failures.size > 0) throw new Error(`sends failed: ${[...result.failures]}`)
  return result
}
