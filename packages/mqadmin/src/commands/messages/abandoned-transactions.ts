/** abandonedTransactions: lists, resumes or discards the transactions that got no outcome. */

import { pushAll } from '@ringledger/base'
import type { AbandonedPage, AbandonedTransaction, AbandonmentPage } from '@ringledger/protocol'
import { parseJsonBody, RequestCode } from '@ringledger/protocol'
import type { Admin } from '../../client/admin.ts'
import { changeEach } from '../../client/change.ts'
import { type AdminCommand, ON_BROKERS } from '../../client/command.ts'
import { UsageError } from '../../client/errors.ts'
import { inParallel } from '../../client/parallel.ts'
import { formatTime } from '../../client/time.ts'
import { columns, type View } from '../../client/view.ts'
import { leadersOf } from '../../queries/queries.ts'
import type { OnBrokers } from '../access/users.ts'

const MAX_CONCURRENT_REQUESTS = 16

interface Options extends OnBrokers {
  readonly topic?: string
  readonly abandon?: string
  readonly resume?: boolean
  readonly discard?: boolean
  readonly yes?: boolean
}

type Row = AbandonedTransaction & { readonly broker: string }

export const abandonedTransactions: AdminCommand<Options> = {
  name: 'abandonedTransactions',
  summary: 'List, resume or discard the transactions for which no check-back got an outcome.',
  options: [
    ...ON_BROKERS,
    { flags: '-t, --topic <topic>', description: 'only those of this topic' },
    {
      flags: '--abandon <producerGroup>',
      description: 'first abandon the open transactions of this retired producer group',
    },
    { flags: '--resume', description: 'check them back again; start their producers first' },
    { flags: '--discard', description: 'give up those of all topics; needs --yes' },
    { flags: '--yes', description: 'confirm --discard' },
  ],
  example: 'abandonedTransactions -c RaftCluster -t TopicTest --resume',
  async run(admin, options) {
    if (options.discard && (options.resume || options.topic !== undefined)) {
      throw new UsageError(
        '--discard applies to all topics, and excludes --resume and -t: first resume the transactions that you want to keep',
      )
    }
    if (options.abandon !== undefined && (options.resume || options.discard || options.topic)) {
      throw new UsageError(
        '--abandon applies to all topics, and excludes --resume, --discard and -t',
      )
    }
    const rows: Row[] = []
    const visit = async (broker: string): Promise<void> => {
      if (options.abandon !== undefined) await abandon(admin, broker, options.abandon)
      for await (const page of pagesAt(admin, broker, options.topic ?? '')) {
        if (options.resume) await resume(admin, broker, page)
        if (options.discard && options.yes) {
          const ext = { endOffset: page.nextOffset }
          await admin.invokeBroker(broker, {
            code: RequestCode.DISCARD_ABANDONED_TRANSACTIONS,
            ext,
          })
        }
        pushAll(
          rows,
          page.transactions.map((one) => ({ ...one, broker })),
        )
      }
    }
    const leaders = await leadersOf(admin, options)
    const changes =
      options.abandon !== undefined || options.resume || (options.discard && options.yes)
    if (changes) await changeEach(leaders, visit)
    else for (const leader of leaders) await visit(leader)
    rows.sort((a, b) => a.broker.localeCompare(b.broker) || a.abandonedAtMs - b.abandonedAtMs)
    return viewOf(rows, options)
  },
}

/**
 * Continues until the list has no more entries, because transactions may move to its end meanwhile.
 * Those that were seen are left out there, also if they were resumed and abandoned again.
 */
async function* pagesAt(
  admin: Admin,
  leader: string,
  topic: string,
): AsyncGenerator<AbandonedPage> {
  const seen = new Set<string>()
  const idOf = (one: AbandonedTransaction): string =>
    `${one.topic} ${one.messageId || one.offsetMessageId}`
  let firstEnd: number | undefined
  for (let fromOffset = 0; ;) {
    const request = { code: RequestCode.GET_ABANDONED_TRANSACTIONS, ext: { topic, fromOffset } }
    const page = parseJsonBody((await admin.invokeBroker(leader, request)).body) as AbandonedPage
    if (firstEnd !== undefined && page.nextOffset <= fromOffset) return
    firstEnd ??= page.endOffset
    const mayRepeat = page.nextOffset > firstEnd
    const transactions = page.transactions.filter((one) => !mayRepeat || !seen.has(idOf(one)))
    for (const one of transactions) seen.add(idOf(one))
    yield { ...page, transactions }
    fromOffset = page.nextOffset
  }
}

async function abandon(admin: Admin, leader: string, producerGroup: string): Promise<void> {
  let endOffset = Number.POSITIVE_INFINITY
  for (let fromOffset = 0; fromOffset < endOffset;) {
    const request = { code: RequestCode.ABANDON_TRANSACTIONS, ext: { producerGroup, fromOffset } }
    const page = parseJsonBody((await admin.invokeBroker(leader, request)).body) as AbandonmentPage
    fromOffset = page.nextOffset
    endOffset = page.endOffset
  }
}

async function resume(admin: Admin, leader: string, page: AbandonedPage): Promise<void> {
  await inParallel(page.transactions, MAX_CONCURRENT_REQUESTS, ({ topic, offsetMessageId }) => {
    const ext = { topic, msgId: offsetMessageId }
    return admin.invokeBroker(leader, { code: RequestCode.RESUME_CHECK_HALF_MESSAGE, ext })
  })
}

function viewOf(transactions: readonly Row[], options: Options): View {
  const { length } = transactions
  const resumed = options.resume ? length : 0
  const discarded = options.discard && options.yes ? length : 0
  let text = `${length} abandoned; add --resume to check them back again`
  if (options.discard) text = `Nothing was changed; add --yes to discard ${length}.`
  if (resumed > 0) text = `resumed ${resumed}; their producers will be asked for the outcome`
  if (discarded > 0) text = `discarded ${discarded}; they are no longer reported or checked back`
  const heads = columns(
    'Broker address',
    'Topic',
    'Producer group',
    'Message id',
    'Keys',
    'Abandoned',
  )
  const rows = transactions.map(
    ({ broker, topic, producerGroup, messageId, keys, abandonedAtMs }) => {
      return [broker, topic, producerGroup, messageId, keys, formatTime(abandonedAtMs)]
    },
  )
  return {
    json: { transactions, resumed, discarded },
    sections: [
      { kind: 'table', columns: heads, rows, empty: 'no transaction is abandoned' },
      ...(length === 0 ? [] : [{ kind: 'text', text } as const]),
    ],
  }
}
