/** clusterList and brokerStatus, as Apache's mqadmin prints them. */
import { compare } from '../queries/queries.ts'
import type { Format } from './format.ts'
import { line } from './java-text.ts'

const HOUR_MS = 3_600_000

type Runtime = Readonly<Record<string, string>>

interface Replica {
  readonly cluster: string
  readonly broker: string
  readonly id: number
  readonly address: string
  readonly groupAddress?: string
  /** Absent if it does not respond. */
  readonly runtime?: Runtime
}

export const clusterList: Format<
  readonly Replica[],
  { moreStats?: boolean; replication?: boolean }
> = (replicas, { moreStats, replication }) => {
  if (replication) return undefined
  return moreStats ? dayTable(replicas) : loadTable(replicas)
}

function loadTable(replicas: readonly Replica[]): string {
  const start = '%-22s  %-22s  %-4s  %-22s %-16s  %16s  %30s  %-22s'
  const head = line(
    `${start}  %-11s  %-12s  %-8s  %-10s`,
    ...['#Cluster Name', '#Broker Name', '#BID', '#Addr', '#Version', '#InTPS(LOAD)'],
    ...['#OutTPS(LOAD)', '#Timer(Progress)', '#PCWait(ms)', '#Hour', '#SPACE', '#ACTIVATED'],
  )
  const rows = replicas.map(({ cluster, broker, id, address, groupAddress, runtime }) => {
    const place = [cluster, broker, id, groupAddress ?? address]
    return line(`${start}  %11s  %-12s  %-8s  %10s`, ...place, ...loadCells(runtime))
  })
  return head + rows.join('')
}

function loadCells(runtime: Runtime | undefined): string[] {
  const text = (name: string, absent = 'null'): string =>
    runtime === undefined ? '' : (runtime[name] ?? absent)
  const number = (name: string): number => Number.parseFloat(text(name)) || 0
  const rate = (name: string): string => number(name).toFixed(2).padStart(9)
  const pool = (name: string, absent?: string): string => {
    const waitMs = text(`${name}ThreadPoolQueueHeadWaitTimeMills`, absent)
    return `${text(`${name}ThreadPoolQueueSize`, absent)},${waitMs}ms`
  }
  const timers = [
    `${(number('timerCongestNum') / 10_000).toFixed(1)}w`,
    number('timerEnqueueTps').toFixed(1),
    number('timerDequeueTps').toFixed(1),
  ]
  const earliestMs = number('earliestMessageTimeStamp')
  // RocketMQ 4 misspells it.
  const outName = runtime?.getTransferredTps ? 'getTransferredTps' : 'getTransferedTps'
  return [
    text('brokerVersionDesc'),
    `${rate('putTps')}(${pool('send')})`,
    `${rate(outName)}(${pool('pull')}|${pool('ack', 'N')})`,
    `${number('timerReadBehind')}-${number('timerOffsetBehind')}(${timers.join(', ')})`,
    text('pageCacheLockTimeMills'),
    (earliestMs > 0 ? Math.max(0, Date.now() - earliestMs) / HOUR_MS : 0).toFixed(2),
    number('commitLogDiskRatio').toFixed(4),
    String(text('brokerActive') === 'true'),
  ]
}

function dayTable(replicas: readonly Replica[]): string {
  const format = '%-16s  %-32s %14s %14s %14s %14s'
  const totals = ['#InTotalYest', '#OutTotalYest', '#InTotalToday', '#OutTotalToday']
  const rows = replicas.map(({ cluster, broker, runtime = {} }) => {
    const growth = (from: string, to: string): number[] =>
      ['msgPutTotal', 'msgGetTotal'].map((name) => {
        return Number(runtime[name + to]) - Number(runtime[name + from]) || 0
      })
    const yesterday = growth('YesterdayMorning', 'TodayMorning')
    return line(format, cluster, broker, ...yesterday, ...growth('TodayMorning', 'TodayNow'))
  })
  return line(format, '#Cluster Name', '#Broker Name', ...totals) + rows.join('')
}

export const brokerStatus: Format<Readonly<Record<string, Runtime>>, { brokerAddr?: string }> = (
  byAddress,
  { brokerAddr },
) => {
  const lines = Object.entries(byAddress).flatMap(([address, runtime]) =>
    Object.entries(runtime)
      .sort(([left], [right]) => compare(left, right))
      .map((field) =>
        brokerAddr === undefined
          ? line('%-24s %-32s: %s', address, ...field)
          : line('%-32s: %s', ...field),
      ),
  )
  return lines.join('')
}
