/** The sizing guide. Its figures are calculated from the performance page, so the two always agree. */
import { table } from './figures.ts'
import { fillTemplate } from './template.ts'

export const SIZING_PAGE = 'docs/operate/sizing.md'

const EXAMPLE_PER_SECOND = 20_000
/** A thread is planned to be busy for half of each second. */
const PLANNED_US = 500_000
const COLUMNS = ['core thread', 'broker thread', 'all threads']
const LOADS = {
  remoting: ['remoting: send', 'remoting: pull'],
  gRPC: ['gRPC: send', 'gRPC: receive and acknowledge'],
} as const

/** The medians of `COLUMNS`, in µs per message. The row with users and TLS follows the plain one. */
function timesOf(page: string, load: string, isSecure = false): number[] {
  const rows = page.split('\n').map((line) => line.split('|').map((cell) => cell.trim()))
  const headAt = rows.findIndex((cells) => COLUMNS.every((name) => cells.includes(name)))
  const rowAt = rows.findIndex((cells, at) => at > headAt && cells[1] === load)
  if (headAt < 0 || rowAt < 0) throw new Error(`the performance page has no CPU times for ${load}`)
  const cells = rows[rowAt + Number(isSecure)]!
  return COLUMNS.map((name) =>
    Number.parseFloat(cells[rows[headAt]!.indexOf(name)]!.replaceAll(',', '')),
  )
}

function planOf(page: string, protocol: keyof typeof LOADS, consumerGroups = 1, isSecure = false) {
  const send = timesOf(page, LOADS[protocol][0], isSecure)
  const delivery = timesOf(page, LOADS[protocol][1], isSecure)
  const sum = send.map((sendUs, at) => sendUs + consumerGroups * delivery[at]!)
  const busiestUs = Math.max(sum[0]!, sum[1]!)
  const perSecond = Number((PLANNED_US / busiestUs).toPrecision(2))
  return { send, delivery, sum, busiestUs, allUs: sum[2]!, perSecond }
}

function capacities(page: string): string {
  const rows = (['remoting', 'gRPC'] as const).flatMap((protocol) =>
    [false, true].map((isSecure) => [
      isSecure ? `${protocol}, with users and TLS` : protocol,
      ...[1, 3, 10].map((count) =>
        planOf(page, protocol, count, isSecure).perSecond.toLocaleString('en-US'),
      ),
    ]),
  )
  return table(['clients', '1 consumer group', '3 consumer groups', '10 consumer groups'], rows)
}

export function sizingPage(performancePage: string): string {
  const { send, delivery, sum, busiestUs, allUs, perSecond } = planOf(performancePage, 'gRPC')
  const brokerGroups = Math.ceil(EXAMPLE_PER_SECOND / perSecond)
  const share = Math.round(EXAMPLE_PER_SECOND / brokerGroups)
  const rows = Object.entries({ send, 'receive and acknowledge': delivery, sum }).map(
    ([name, times]) => [name, ...times.map((us) => us.toFixed(1))],
  )
  return fillTemplate('sizing', {
    capacities: capacities(performancePage),
    times: table(['µs per message', ...COLUMNS], rows),
    busiestUs: busiestUs.toFixed(1),
    allUs: allUs.toFixed(1),
    perSecond,
    brokerGroups: `${brokerGroups} broker group${brokerGroups === 1 ? '' : 's'}`,
    share,
    busyCores: ((share * allUs) / 1e6).toFixed(1),
    cores: Math.max(4, Math.ceil((share * allUs) / PLANNED_US)),
  })
}
