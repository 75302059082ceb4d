/** The shop of docs/develop/nodejs-shop.md, as installed: its own tests, and a rolling restart. */
import assert from 'node:assert/strict'
import { cpSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
// biome-ignore lint/correctness/noUnresolvedImports: the linter does not know this built-in module
import { DatabaseSync } from 'node:sqlite'
import { after, before, test } from 'node:test'
import { connect } from '@ringledger/messaging'
import { Cluster, STEADY_LEADER } from '../harness/cluster.ts'
import { eventually } from '../harness/eventually.ts'
import { OwnProcess } from '../harness/line-process.ts'
import { ADMIN, range, USER_SETTINGS } from '../messaging/site.ts'
import { packTarball } from '../pack/tarball.ts'
import { runCommand } from '../support/run-command.ts'
import { adminCommandsOf, exampleDirectory, guideOf } from './client-examples.ts'

const [REMIND_AFTER_MS, REPORT_EVERY_MS] = [1_500, 1_000]
const root = mkdtempSync(join(tmpdir(), 'ringledger-shop-'))
const project = join(root, 'shop')
const logPath = join(root, 'shop.log')
const { NODE_TEST_CONTEXT: _, ...environment } = process.env

async function run(command: string, args: string[], options: object = { cwd: project }) {
  const { code, stdout, stderr } = await runCommand(command, args, { env: environment, ...options })
  assert.equal(code, 0, stdout + stderr)
  return stdout
}

function until(what: string, isTrue: () => unknown) {
  return eventually(async () => (await isTrue()) || undefined, { what })
}

before(async () => {
  cpSync(exampleDirectory('nodejs-shop'), project, { recursive: true })
  await run('npm', ['install', '--prefer-offline', '--no-audit', await packTarball(root)])
})
after(() => rmSync(root, { recursive: true, force: true }))

test('it has no type error, and passes its tests', async () => {
  assert.match(await run('npm', ['test']), /pass 6\n/)
})

/** Two processes on one database, which get an order's steps in turn. */
class Shops {
  readonly mails: string[] = []
  /** By name: whether it has been paid. */
  readonly orders = new Map<string, boolean>()
  readonly #env: object
  readonly #done = new Set<string>()
  readonly #running: OwnProcess[] = []

  constructor(env: object) {
    this.#env = { ...env, REMIND_AFTER_MS, REPORT_EVERY_MS, DATABASE: join(root, 'shop.sqlite') }
  }

  async restart(at: number): Promise<void> {
    const old = this.#running[at]
    await old?.end('SIGTERM')
    if (old) assert.equal(old.exitCode, 0, readFileSync(logPath, 'utf8'))
    const ready = Promise.withResolvers<void>()
    const start = { command: process.execPath, args: ['dist/main.js'], cwd: project, logPath }
    const shop = new OwnProcess({ ...start, env: this.#env }, (line) => {
      if (line === 'ready') ready.resolve()
      else if (line.startsWith('mail ')) this.mails.push(line.slice('mail '.length))
      else this.#done.add(line.slice('done '.length))
    })
    this.#running[at] = shop
    await Promise.race([ready.promise, shop.closed()])
    assert.ok(shop.runs, readFileSync(logPath, 'utf8'))
  }

  async ask(at: number, request: string): Promise<void> {
    this.#running[at].write(request)
    await until(request, () => this.#done.delete(request))
  }

  /** Payments follow at different distances, so that some race with their reminders. */
  async trade(): Promise<void> {
    const number = this.orders.size
    this.orders.set(`${number}`, false)
    await this.ask(number % 2, `placed ${number} ann@example.com`)
    const paid = `${number - [0, 20, 30, 40][number % 4]}`
    if (number % 5 === 0 || this.orders.get(paid) !== false) return
    await this.ask((number + 1) % 2, `paid ${paid} ann@example.com`)
    this.orders.set(paid, true)
  }

  async tradeDuring(operation: Promise<unknown>): Promise<void> {
    let isOver = false
    const over = operation.finally(() => (isOver = true))
    while (!isOver) await this.trade()
    await over
  }

  stop(): Promise<unknown> {
    return Promise.all(this.#running.map((shop) => shop.end('SIGKILL')))
  }
}

async function checkOutcome({ mails, orders }: Shops, lagIsZero: () => Promise<unknown>) {
  using database = new DatabaseSync(join(root, 'shop.sqlite'), { timeout: 10_000 })
  const count = (table: string) => database.prepare(`SELECT count(*) AS n FROM ${table}`).get().n
  await until('an empty outbox', () => count('outbox') === 0)
  const unpaid = [...orders.keys()].filter((order) => !orders.get(order))
  await until('the reminders', () => unpaid.every((order) => mails.includes(`reminder-${order}`)))
  // A reminder that a cancellation has missed would be due by then.
  const lastMs = Date.now() + REMIND_AFTER_MS
  const reportsMs = () =>
    mails.filter((mail) => mail.startsWith('report-')).map((mail) => Date.parse(mail.slice(7)))
  await until('a later report', () => reportsMs().some((atMs) => atMs > lastMs))
  await lagIsZero()
  assert.equal(count('search'), orders.size)
  const invoices = database.prepare('SELECT * FROM invoices').all()
  assert.deepEqual(new Map(invoices.map(({ name, step }) => [name, step === 'paid'])), orders)
  assert.equal(new Set(mails).size, mails.length, 'a mail was sent twice')
  const paid = [...orders.keys()].filter((order) => orders.get(order))
  const late = paid.filter((order) => mails.includes(`reminder-${order}`))
  assert.deepEqual(
    paid.filter((order) => mails.includes(`thanks-${order}`)),
    late,
  )
  const times = reportsMs().filter((atMs) => atMs <= lastMs)
  assert.deepEqual(
    times.sort(),
    times.map((_, at) => times[0] + at * REPORT_EVERY_MS),
  )
  return `${orders.size} orders, ${paid.length} paid, ${late.length} late, ${times.length} reports`
}

async function checkSupport(shops: Shops, support: (...args: string[]) => Promise<string>) {
  await shops.ask(0, 'placed wrong nobody')
  const failed = 'reminder-wrong: no such mailbox\n'
  for (const command of ['resend', 'discard']) {
    await until('the dead letter', async () => (await support('failed')) === failed)
    await support(command, 'reminder-wrong')
  }
  assert.equal(await support('failed'), '')
  for (const at of [0, 1]) await shops.ask(at, 'pause')
  await shops.ask(0, 'placed last ann@example.com')
  await until('a lag', async () => (await support('lag')).includes('shop-billing 1\n'))
  await shops.ask(1, 'resume')
  await until('no lag', async () => (await support('lag')).includes('shop-billing 0\n'))
  using database = new DatabaseSync(join(root, 'shop.sqlite'), { timeout: 10_000 })
  database.exec('DELETE FROM search')
  await support('reindex', new Date(0).toISOString())
  const indexed = database.prepare('SELECT count(*) AS n FROM search')
  await until('the rebuilt index', () => indexed.get().n === shops.orders.size + 2)
}

test('with users, it comes through a rolling restart of all servers and of itself', async (t) => {
  const innerClientAuthenticationCredentials = JSON.stringify(ADMIN)
  const settings = { ...STEADY_LEADER, ...USER_SETTINGS, innerClientAuthenticationCredentials }
  const cluster = await Cluster.start({
    nodes: 3,
    settings: { ...settings, brokerClusterName: 'RaftCluster' },
  })
  const as = (user: string) => {
    const keys = { ACCESS_KEY: user, SECRET_KEY: `${user}-secret` }
    return { ...environment, NAMESRV_ADDR: cluster.nameServer, ...keys }
  }
  const shops = new Shops(as('shop'))
  t.after(() => shops.stop().then(() => cluster.stop()))
  const keys = { ROCKETMQ_ACCESS_KEY: ADMIN.accessKey, ROCKETMQ_SECRET_KEY: ADMIN.secretKey }
  for (const command of adminCommandsOf(guideOf('nodejs-shop'))) {
    await run('sh', ['-c', command], { env: { ...as('admin'), ...keys } })
  }
  const support = (...args: string[]) =>
    run(process.execPath, ['dist/support.js', ...args], { cwd: project, env: as('support') })

  await Promise.all([0, 1].map((at) => shops.restart(at)))
  for (const _ of range(40)) await shops.trade()
  for (const id of ['n0', 'n1', 'n2']) {
    await shops.tradeDuring(cluster.kill(id, 'SIGTERM').then(() => cluster.restart(id)))
    if (id !== 'n2') await shops.restart(Number(id.slice(1)))
  }
  await shops.tradeDuring(cluster.replaceNameServer())

  const lagIsZero = () => until('no lag', async () => !/ [1-9]/.test(await support('lag')))
  t.diagnostic(await checkOutcome(shops, lagIsZero))
  await checkSupport(shops, support)

  // The report's mail has an id, which would hide an occurrence that was stored twice.
  await using client = await connect({ nameServers: cluster.nameServer, credentials: ADMIN })
  const [occurrences, endMs] = [[], Date.now()]
  for await (const { id, ack } of client.topic('shop-reports').receive({ group: 'audit' })) {
    ack()
    if (occurrences.push(id) && Date.parse(id) > endMs) break
  }
  assert.equal(new Set(occurrences).size, occurrences.length)
})
