/**
 * The published comparisons of brokers. The durations are estimates for two slow cores. Latency
 * comes first on a system, because the disk stays busy for a while after sends at full speed.
 */
import { HEADLINE_PER_SECOND, warmFor } from '../../load/flow/cases.ts'
import { measureCatchUp } from '../../load/flow/catch-up.ts'
import { type KindBroker, startBroker } from '../../load/kinds/broker.ts'
import { type COMPARED_KINDS, measureCell } from '../../load/kinds/cells.ts'
import { FAILOVER, measureGaps, quantiles } from '../../load/resilience/gaps.ts'
import { startSingleApache } from '../../scenarios/peers/apache.ts'
import {
  JAVA_LOADS,
  type JavaFlow,
  startApacheJavaFlow,
  startOwnJavaFlow,
  UNLIMITED,
} from '../../scenarios/peers/java-flow.ts'
import { type RunningFlowPeer, SHAPES, type Shape } from '../../scenarios/peers/peer.ts'
import { ringLedger, SECURED_RINGLEDGER } from '../../scenarios/peers/ringledger.ts'
import { SYSTEMS } from '../../scenarios/peers/systems.ts'
import { backlogOf, type Effort, KILLS, scaled, WARM } from './effort.ts'
import { Load, System } from './names.ts'
import { type Case, type Session, selfStarting } from './sessions.ts'

type ComparedKind = (typeof COMPARED_KINDS)[number]

/** What a round takes beyond its load: the delay, and the wait until all messages are visible. */
const KIND_EXTRA_SECONDS: Readonly<Record<ComparedKind, number>> = {
  ordinary: 1,
  delay: 3,
  timer: 4,
  transaction: 1,
}
const APACHE_TIMER_SECONDS = 10
/** How long each system takes to store the backlog. */
const WRITE_SECONDS = { single: 10, singleApache: 38, group: 26, nats: 38 } as const

export function brokerSessions(effort: Effort): Session[] {
  return [
    ...singleSessions(effort),
    ...groupSessions(effort),
    javaSession(false, effort),
    javaSession(true, effort),
    failoverSession(effort),
  ]
}

function singleSessions(effort: Effort): Session<KindBroker>[] {
  const backlog = (writeSeconds: number, warmSeconds: number): Case<KindBroker> => ({
    name: Load.BACKLOG,
    seconds: backlogSeconds(writeSeconds, effort),
    warmSeconds: warmSeconds + 3,
    warm: (broker) =>
      measureCell(broker, { kind: 'pull', protocol: 'remoting' }, scaled(warmSeconds, effort)),
    measure: (broker) => measureCatchUp(broker, broker.pid, backlogOf(effort)),
  })
  const ours = (system: string, threads: string, kinds: readonly ComparedKind[]) => ({
    system,
    startSeconds: 7,
    start: () => startBroker({ settings: { threads } }),
    cases: [
      kindCase('ordinary', 2 * WARM.kind, effort),
      backlog(WRITE_SECONDS.single, WARM.kind),
      ...kinds.map((kind) => kindCase(kind, WARM.kind, effort)),
    ],
  })
  return [
    ours(System.SINGLE, 'folded', ['delay', 'timer', 'transaction']),
    ours(System.SINGLE_SEPARATE, 'separate', []),
    {
      system: System.SINGLE_APACHE,
      isPeer: true,
      startSeconds: 27,
      start: startSingleApache,
      cases: [
        kindCase('ordinary', WARM.apacheFirstKind, effort),
        backlog(WRITE_SECONDS.singleApache, WARM.apacheKind),
        kindCase('timer', WARM.apacheKind, effort, APACHE_TIMER_SECONDS),
      ],
    },
  ]
}

function kindCase(
  kind: ComparedKind,
  warmSeconds: number,
  effort: Effort,
  extraSeconds: number = KIND_EXTRA_SECONDS[kind],
): Case<KindBroker> {
  const cell = { kind, protocol: 'remoting' } as const
  return {
    name: kind,
    seconds: effort.seconds + extraSeconds,
    warmSeconds: warmSeconds + extraSeconds,
    warm: (broker) => measureCell(broker, cell, scaled(warmSeconds, effort)),
    measure: async (broker) => {
      const figures = await measureCell(broker, cell, effort.seconds)
      if (figures.visibleShare === 1) return figures
      throw new Error(`${kind}: visible and acknowledged messages differ`)
    },
  }
}

function backlogSeconds(writeSeconds: number, effort: Effort): number {
  return 2 * effort.seconds + 4 + scaled(writeSeconds, effort)
}

/** Users and TLS follow the same layout without them, so that the host changes little between. */
function groupSessions(effort: Effort): Session<RunningFlowPeer>[] {
  const ours = (system: string, threads: string) => ({
    system,
    startSeconds: 12,
    start: ringLedger({ settings: { threads }, readDelayUs: 0 }).start,
    cases: groupCases(WARM.ours, effort, WRITE_SECONDS.group),
  })
  const nats = { isPeer: true, startSeconds: 7 }
  return [
    ours(System.GROUP_SEPARATE, 'separate'),
    ours(System.GROUP, 'folded'),
    {
      system: System.SECURED,
      startSeconds: 12,
      start: SECURED_RINGLEDGER.start,
      cases: groupCases(WARM.ours, effort),
    },
    {
      ...nats,
      system: System.NATS_SYNCED,
      start: SYSTEMS['nats-synced'].start,
      cases: groupCases(WARM.nats, effort),
    },
    {
      ...nats,
      system: System.NATS,
      start: SYSTEMS.nats.start,
      cases: groupCases(WARM.nats, effort, WRITE_SECONDS.nats),
    },
    {
      system: System.APACHE,
      isPeer: true,
      startSeconds: 60,
      start: SYSTEMS.apache.start,
      cases: groupCases(WARM.apacheGroup, effort).filter(({ name }) => name !== Load.SINGLE_SEND),
    },
  ]
}

/** Without `writeSeconds` there is no backlog. */
function groupCases(warm: number, effort: Effort, writeSeconds?: number): Case<RunningFlowPeer>[] {
  const { seconds } = effort
  const live = { messagesPerSecond: HEADLINE_PER_SECOND, consumerGroups: 1, warmupSeconds: 1 }
  const sends = (name: string, shape: Shape): Case<RunningFlowPeer> => ({
    name,
    seconds: seconds + 1.5,
    measure: (running) => running.send(shape, seconds),
  })
  const backlog: Case<RunningFlowPeer> = {
    name: Load.BACKLOG,
    seconds: backlogSeconds(writeSeconds ?? 0, effort),
    measure: (running) => running.catchUp(backlogOf(effort)),
  }
  return [
    {
      name: Load.END_TO_END,
      seconds: seconds + 2,
      warmSeconds: scaled(warm, effort) + 3,
      warm: (running) => warmFor(running, scaled(warm, effort)),
      measure: (running) => running.flow({ ...live, seconds }, 'pull'),
    },
    sends(Load.SINGLE_SEND, SHAPES.at(-1) as Shape),
    sends(Load.SENDS, SHAPES[0] as Shape),
    ...(writeSeconds === undefined ? [] : [backlog]),
  ]
}

function javaSession(isApache: boolean, effort: Effort): Session<JavaFlow> {
  const warmSeconds = scaled(isApache ? WARM.apacheProxy : WARM.javaClients, effort)
  return {
    system: isApache ? System.GRPC_APACHE : System.GRPC,
    isPeer: isApache,
    startSeconds: isApache ? 55 : 14,
    start: isApache ? startApacheJavaFlow : startOwnJavaFlow,
    cases: JAVA_LOADS.map(({ name, perSecond }, at) => ({
      name,
      seconds: effort.seconds + 1,
      ...(at === 0 && { warmSeconds, warm: (flow) => flow.measure(warmSeconds, UNLIMITED) }),
      measure: (flow) => flow.measure(effort.seconds, perSecond),
    })),
  }
}

function failoverSession({ quick }: Effort): Session {
  const kills = quick ? 1 : KILLS
  const measure = async () => {
    const { atEvents } = await measureGaps(FAILOVER, kills, { settings: {}, show: () => {} })
    return quantiles(atEvents)
  }
  return selfStarting(System.FAILOVER, [{ name: Load.FAILOVER, seconds: 10 + 4 * kills, measure }])
}
