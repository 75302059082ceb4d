/**
 * Protects a group while users send: `node test/clients/protect-group.ts [rounds]`. It enables
 * authentication, authorization and TLS by rolling restarts, after one such restart without a
 * change for comparison. Prints the longest pause of sends in each step. Exit code 1: the audit
 * failed.
 */
import { appendFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { makeSelfSigned } from '@ringledger/network'
import { type Credentials, RequestCode, signed } from '@ringledger/protocol'
import { Cluster } from '../harness/cluster.ts'
import { eventually, within } from '../harness/eventually.ts'
import { ask } from '../harness/name-server.ts'
import { auditNode } from '../load/audit.ts'
import type { AuditResult } from '../load/checker.ts'
import { Load } from '../load/load.ts'

const ADMIN: Credentials = { accessKey: 'admin', secretKey: 'admin-secret' }
const NODE: Credentials = { accessKey: 'node', secretKey: 'node-secret' }
const SHOP: Credentials = { accessKey: 'shop', secretKey: 'shop-secret' }
type Settings = Readonly<Record<string, string>>

const FIRST_USERS: Settings = {
  initAuthenticationUser: JSON.stringify({
    username: ADMIN.accessKey,
    password: ADMIN.secretKey,
  }),
  innerClientAuthenticationCredentials: JSON.stringify(NODE),
}
const PERMISSIONS: Settings = { authenticationEnabled: 'true', authorizationEnabled: 'true' }
/** The name server generates its certificate. */
const ONLY_TLS: Settings = { 'tls.server.mode': 'enforcing', 'tls.client.authServer': 'false' }
const TOPIC = 'Orders'
const GROUP = 'shop-group'
const QUEUES = 4
/** Messages between two restarts. */
const BETWEEN = 200

export interface StepResult {
  readonly step: string
  /** The longest gap between acknowledgements. */
  readonly longestMs: number
}

export interface Protected {
  readonly steps: readonly StepResult[]
  readonly sent: number
  readonly audit: AuditResult
}

/**
 * `inSteps`: one demand after another, beside restarts without a change. Otherwise the group has
 * its first users from the start, and demands everything at once. `check` may look at the group
 * when it does.
 */
export async function protectGroup(
  inSteps: boolean,
  check: (address: string) => Promise<void> = async () => {},
): Promise<Protected> {
  const cluster = await Cluster.start({ nodes: 3, settings: inSteps ? {} : FIRST_USERS })
  const senders = { senders: QUEUES, connections: QUEUES, paceMs: 0, timeoutMs: 2_000 }
  let load: Load | undefined
  try {
    await cluster.createTopic(TOPIC, QUEUES)
    load = new Load({ nameServer: cluster.nameServer, topic: TOPIC, credentials: SHOP, ...senders })
    await progress(load)
    load.record.takeLongestGapMs()
    const steps: StepResult[] = []
    const restart = async (step: string, settings: Settings): Promise<void> => {
      await restartEach(cluster, load, settings)
      steps.push({ step, longestMs: Math.round(load.record.takeLongestGapMs()) })
    }
    if (inSteps) {
      await restart('no change', {})
      await restart('first users, certificate', { ...FIRST_USERS, ...certificate(cluster) })
    }
    await makeUser(cluster)
    await load.speakTls()
    await progress(load)
    if (inSteps) {
      await restart('signatures and rights', PERMISSIONS)
      await restart('only TLS', ONLY_TLS)
    } else {
      await restart('everything', { ...PERMISSIONS, ...ONLY_TLS })
    }
    const leader = cluster.addressOf(await cluster.leader())
    await check(leader)
    const record = await load.end()
    const access = { credentials: SHOP, isSecure: true, group: GROUP }
    return { steps, sent: record.count, audit: await auditNode(leader, record, access) }
  } catch (error) {
    process.stderr.write(cluster.logs())
    throw error
  } finally {
    await load?.end()
    await cluster.stop()
  }
}

function progress(load: Load): Promise<void> {
  return within(load.more(BETWEEN), { what: 'more acknowledgements', limitMs: 60_000 })
}

async function restartEach(cluster: Cluster, load: Load, settings: Settings): Promise<void> {
  const lines = Object.entries(settings).map(([key, value]) => `${key}=${value}`)
  for (const id of cluster.ids) {
    appendFileSync(join(cluster.directory, `${id}.conf`), `\n${lines.join('\n')}\n`)
    await cluster.kill(id, 'SIGTERM')
    await progress(load)
    await cluster.restart(id)
    await progress(load)
  }
}

function certificate({ directory }: Cluster): Settings {
  const { cert, key } = makeSelfSigned('server')
  writeFileSync(join(directory, 'server.pem'), cert)
  writeFileSync(join(directory, 'server.key'), key)
  return {
    'tls.test.mode.enable': 'false',
    'tls.server.certPath': join(directory, 'server.pem'),
    'tls.server.keyPath': join(directory, 'server.key'),
  }
}

async function makeUser(cluster: Cluster): Promise<void> {
  const change = async (code: number, ext: Record<string, string>, body: object): Promise<void> => {
    const request = signed({ code, ext, body: Buffer.from(JSON.stringify(body)) }, ADMIN)
    // Safe to repeat, and rejected until every member can read users.
    const done = async () => ask(cluster.addressOf(await cluster.leader()), request)
    await eventually(done, { what: 'a change of users' })
  }
  await change(RequestCode.AUTH_CREATE_USER, { username: 'shop' }, { password: SHOP.secretKey })
  const entries = [`Topic:${TOPIC}`, `Group:${GROUP}`].map((resource) => {
    return { resource, actions: ['Pub', 'Sub'], decision: 'Allow' }
  })
  const policies = [{ policyType: 'Custom', entries }]
  await change(RequestCode.AUTH_CREATE_ACL, { subject: 'User:shop' }, { policies })
}

async function main(rounds: number): Promise<void> {
  for (let round = 1; round <= rounds; round++) {
    const { steps, sent, audit } = await protectGroup(true)
    const longest = Object.fromEntries(steps.map(({ step, longestMs }) => [step, longestMs]))
    console.log(JSON.stringify({ round, sent, ...audit, longestMs: longest }))
    if (Object.values(audit).some((count) => count > 0)) process.exitCode = 1
  }
}

if (import.meta.main) await main(Number(process.argv[2] ?? 1))
