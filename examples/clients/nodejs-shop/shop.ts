/** The shop's back end. Any number of processes can run it on one database. */
import type { DatabaseSync } from 'node:sqlite'
import type { Client, Delivery, Topic } from 'ringledger/messaging'
import { declarations, type Mail, type OrderEvent } from './declarations.ts'
import { type MailProvider, mailerModule } from './mailer.ts'
import { startMicroservice } from './nest-transport.ts'
import { Outbox } from './outbox.ts'
import { recurring } from './recurring.ts'
import { traced } from './tracing.ts'

export const DAY_MS = 86_400_000
const TABLES = `
  CREATE TABLE IF NOT EXISTS steps (name TEXT, step TEXT, PRIMARY KEY (name, step));
  CREATE TABLE IF NOT EXISTS invoices (name TEXT PRIMARY KEY, step TEXT);
  CREATE TABLE IF NOT EXISTS search (name TEXT PRIMARY KEY, email TEXT)`

export interface ShopOptions {
  readonly client: Client
  readonly database: DatabaseSync
  readonly provider: MailProvider
  readonly remindAfterMs?: number
  readonly reportEveryMs?: number
}

export async function startShop(options: ShopOptions) {
  const {
    client,
    database,
    provider,
    remindAfterMs = 14 * DAY_MS,
    reportEveryMs = DAY_MS,
  } = options
  database.exec(TABLES)
  await client.declare(declarations)
  const orders = client.topic<OrderEvent>('shop-orders', { valueEncoding: 'json' })
  const mails = client.topic<Mail>('shop-mails', { valueEncoding: 'json' })
  const outbox = new Outbox(database, orders)

  const billing = orders.consume(
    { group: 'shop-billing', order: 'key' },
    traced('bill', (message) => bill(message, database, mails)),
  )
  const search = orders.consumeBatches({ group: 'shop-search', batchSize: 100 }, (messages) => {
    const insert = database.prepare('INSERT OR REPLACE INTO search VALUES (?, ?)')
    inTransaction(database, () => {
      for (const { value } of messages) insert.run(value.order, value.email)
    })
  })
  const reporter = await recurring(
    client.topic('shop-reports', { valueEncoding: 'utf8' }),
    'shop-reporter',
    (after) => new Date((Math.floor(after.getTime() / reportEveryMs) + 1) * reportEveryMs),
    (time) => {
      const subject = `report-${time.toISOString()}`
      return mails.send({ to: 'owner@shop.example', subject }, { id: subject })
    },
  )
  const mailer = await startMicroservice(client, mailerModule(provider))
  await Promise.all([billing.ready, search.ready, reporter.ready])

  return {
    billing,
    relay: () => outbox.relay(),
    /** Throws if the order has had this step. */
    record(order: string, step: OrderEvent['step'], email: string): void {
      inTransaction(database, () => {
        outbox.add(order, { order, step, email, dueMs: Date.now() + remindAfterMs })
        database.prepare('INSERT INTO steps VALUES (?, ?)').run(order, step)
      })
    },
    async close(): Promise<void> {
      await Promise.all([billing.close(), search.close(), reporter.close(), mailer.close()])
    },
  }
}

/** Repeating it changes nothing, because the reminder's id and time follow from the event. */
async function bill({ value }: Delivery<OrderEvent>, database: DatabaseSync, mails: Topic<Mail>) {
  const { order, step, email: to, dueMs } = value
  const id = `reminder-${order}`
  if (step === 'placed') {
    await mails.send({ to, subject: id }, { id, deliverAt: new Date(dueMs) })
  } else if ((await mails.cancel(id)) === 'delivered') {
    await mails.send({ to, subject: `thanks-${order}` }, { id: `thanks-${order}` })
  }
  database.prepare('INSERT OR REPLACE INTO invoices VALUES (?, ?)').run(order, step)
}

function inTransaction(database: DatabaseSync, work: () => void): void {
  database.exec('BEGIN IMMEDIATE')
  try {
    work()
    database.exec('COMMIT')
  } catch (error) {
    database.exec('ROLLBACK')
    throw error
  }
}
