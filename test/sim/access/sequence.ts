/**
 * Random commands and remedies on two simulated broker groups. Invariant: after each of them, every
 * user may do exactly what the oracle says, with every resource, action and source address.
 */
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type Random, seededRandom } from '@ringledger/base'
import { RequestCode, ResponseCode } from '@ringledger/protocol'
import { sendHeader } from '../../../packages/broker/src/service/access/tenants-fake.ts'
import { pick } from '../broker/settings.ts'
import { Client } from '../clients/script-client.ts'
import { type Broker, Cluster } from '../model/cluster.ts'
import { CLUSTER, Step } from '../model/script.ts'
import { scenariosOf } from '../model/setup.ts'
import { Advice, wordsOf } from '../remedies/advice.ts'
import { type Attempt, decisionOn, type Entry, names, withEntry, withoutEntry } from './oracle.ts'

const STEPS = 80
const USERS = ['shop', 'shop2']
const TOPICS = ['Pay', 'Payroll', 'Orders']
const RESOURCES = [...TOPICS.map((name) => `Topic:${name}`), 'Group:billing']
const PATTERNS = [...RESOURCES, ...RESOURCES, 'Topic:Pay*', 'Topic:P*', 'Topic:*', 'Group:*', '*']
const ACTIONS = ['Pub', 'Sub', 'Delete', 'Get']
/** Clients run on the first. */
const HOSTS = ['10.0.9.9', '10.7.0.1', '192.0.2.1']
const ADDRESSES = [[], [], [], ['10.0.0.0/16'], ['10.7.0.0/16'], ['10.0.9.9', '192.0.2.1']]
const SEPARATORS = [',', ', ', ', ', ' ', ';', '，', '\u00a0,\n']
const MISTAKES = [
  ['-a', 'Subscribe'],
  ['-a', 'Pub|Sub'],
  ['-r', 'Topic: Payroll'],
  ['-r', 'Topic:Pay *'],
  ['-r', 'Topic:*roll*'],
  ['-r', 'Payroll'],
  ['-i', '10.0.*.*'],
]
const ATTEMPTS: Attempt[] = [
  ...RESOURCES,
  'Topic:Payment',
  'Group:other',
  `Cluster:${CLUSTER}`,
].flatMap((resource) =>
  ACTIONS.flatMap((action) => HOSTS.map((host) => ({ resource, action, host }))),
)

/** One user on one broker group. */
interface Account {
  readonly broker: Broker
  readonly user: string
  acl: readonly Entry[]
}

export async function runSequence(
  seed: number,
  directory: string,
  print?: (line: string) => void,
): Promise<void> {
  const cluster = new Cluster(scenariosOf(new Step(`cluster seed=${seed} brokers=2 users`)), print)
  const sequence = new Sequence(cluster, seededRandom(Math.imul(seed, 0x9e3779b1)), directory)
  await cluster.loop.run(() => sequence.run())
}

function ensure(holds: boolean, what: string, details: object): void {
  if (!holds) assert.fail(`wrong permissions: ${what} ${JSON.stringify(details)}`)
}

function isAllowed(broker: Broker, username: string, { resource, action, host }: Attempt): boolean {
  const [type, name] = resource.split(':') as ['Topic', string]
  const { gate } = broker.leader!.process!.broker!.agent.context.access!
  const need = { type, name, actions: [action as 'Pub'] }
  return gate.allows({ username, isSuper: false, host }, RequestCode.PULL_MESSAGE, need)
}

function isLacking(problem: string, { action, resource }: Attempt, isGained: boolean): boolean {
  return isGained && `${problem} `.includes(` lacks the permission ${action} on ${resource} `)
}

class Sequence {
  readonly #cluster: Cluster
  readonly #random: Random
  readonly #directory: string
  readonly #accounts: readonly Account[]

  constructor(cluster: Cluster, random: Random, directory: string) {
    this.#cluster = cluster
    this.#random = random
    this.#directory = directory
    this.#accounts = cluster.brokers.flatMap((broker) =>
      USERS.map((user) => ({ broker, user, acl: [] })),
    )
  }

  async run(): Promise<void> {
    await this.#cluster.start()
    for (const user of USERS) await this.#must(`createUser -c ${CLUSTER} -u ${user} -p secret`)
    for (const topic of TOPICS) await this.#must(`updateTopic -c ${CLUSTER} -t ${topic}`)
    const frequent = [
      this.#create,
      this.#create,
      this.#create,
      this.#delete,
      this.#consume,
      this.#consume,
    ]
    const steps = [
      ...frequent,
      ...frequent,
      this.#reconcile,
      this.#reconcile,
      this.#copy,
      this.#import,
    ]
    for (let step = 0; step < STEPS; step++) await this.#pick(steps).call(this, this.#pick(USERS))
    await this.#produce(this.#pick(USERS))
    await this.#pick(this.#cluster.brokers).failOver('kill')
    this.#compare('a restart')
  }

  #pick<Item>(items: readonly Item[]): Item {
    return pick(this.#random, items)
  }

  #some(items: readonly string[]): string[] {
    return [...new Set([this.#pick(items), this.#pick(items)])]
  }

  #scope(): string[] {
    return this.#random() < 0.6
      ? ['-c', CLUSTER]
      : ['-b', this.#pick(this.#cluster.brokers).address]
  }

  /** The accounts that a command line selects. */
  #accountsIn(words: readonly string[]): Account[] {
    return this.#accounts.filter(
      ({ broker, user }) =>
        words.includes(`User:${user}`) && (words.includes('-c') || words.includes(broker.address)),
    )
  }

  /** The oracle must have the change already. */
  async #must(line: string | readonly string[]): Promise<string> {
    const words = typeof line === 'string' ? wordsOf(line) : line
    const { exitCode, output } = await this.#cluster.mqadmin(words)
    assert.equal(exitCode, 0, `${words.join(' ')}: ${output}`)
    this.#compare(words.join(' '))
    return output
  }

  #compare(cause: string): void {
    for (const { broker, user, acl } of this.#accounts) {
      for (const attempt of ATTEMPTS) {
        const isExpected = decisionOn(acl, attempt) === 'Allow'
        ensure(isAllowed(broker, user, attempt) === isExpected, `after ${cause}`, {
          user,
          attempt,
          isExpected,
        })
      }
    }
  }

  /** A list as people type it. */
  #typed(flag: string, items: readonly string[]): string[] {
    if (items.length === 0 || this.#random() < 0.2) return items.flatMap((item) => [flag, item])
    return [flag, items.join(items.includes('*') ? ', ' : this.#pick(SEPARATORS))]
  }

  async #create(user: string): Promise<void> {
    const [resources, actions] = [this.#some(PATTERNS), this.#some([...ACTIONS, 'Pub', 'All'])]
    const addresses = this.#pick(ADDRESSES)
    const decision = this.#pick(['Allow', 'Allow', 'Deny'])
    const policy = this.#pick(['Custom', 'Custom', 'Custom', 'Default'])
    const words = [this.#pick(['createAcl', 'updateAcl']), ...this.#scope(), '-s', `User:${user}`]
    words.push(...this.#typed('-r', resources), ...this.#typed('-a', actions))
    words.push(...this.#typed('-i', addresses), '-d', decision, '--policyType', policy)
    if (this.#random() < 0.2) {
      words.push(...this.#pick(MISTAKES))
      ensure((await this.#cluster.mqadmin(words)).exitCode !== 0, 'a mistake is accepted', words)
      return this.#compare('a rejected command')
    }
    const entries = resources.map((resource) => ({
      policy,
      resource,
      actions,
      decision,
      addresses,
    }))
    for (const account of this.#accountsIn(words))
      account.acl = entries.reduce(withEntry, account.acl)
    const output = (await this.#must(words)).replace(/ +/g, ' ')
    for (const resource of resources) {
      ensure(
        output.includes(`${resource} ${actions} ${decision} ${addresses}`),
        'the entry is not printed',
        { output },
      )
    }
  }

  async #delete(user: string): Promise<void> {
    const words = ['deleteAcl', ...this.#scope(), '-s', `User:${user}`]
    const accounts = this.#accountsIn(words)
    const entry = this.#random() < 0.5 ? this.#pick([undefined, ...accounts[0]!.acl]) : undefined
    if (entry) words.push('-r', entry.resource, '--policyType', entry.policy)
    for (const account of accounts) account.acl = entry ? withoutEntry(account.acl, entry) : []
    await this.#must(words)
  }

  async #copy(): Promise<void> {
    const { brokers } = this.#cluster
    const [from, to] = this.#pick([brokers, brokers.toReversed()]).map(
      ({ address }) => address,
    ) as [string, string]
    const users = this.#some(USERS)
    const subjects = users.map((user) => `User:${user}`)
    if (this.#random() < 0.5) {
      for (const account of this.#accountsIn([to, ...subjects])) {
        account.acl = []
        await this.#must(`deleteUser -b ${to} -u ${account.user}`)
      }
    }
    await this.#must(`copyUser -f ${from} -t ${to} -u '${users.join(', ')}'`)
    for (const target of this.#accountsIn([to, ...subjects])) {
      const [source] = this.#accountsIn([from, `User:${target.user}`])
      target.acl = source!.acl.reduce(withEntry, target.acl)
    }
    await this.#must(`copyAcl -f ${from} -t ${to} -s '${subjects.join(', ')}'`)
  }

  /** "Permissions keep their meaning": in the file, a line for a name replaces the default. */
  async #import(): Promise<void> {
    const draw = (): string => this.#pick(['DENY', 'PUB', 'SUB', 'PUB|SUB'])
    const [usual, named] = [draw(), new Map(this.#some(TOPICS).map((topic) => [topic, draw()]))]
    const topicPerms = Array.from(named, (line) => line.join('='))
    const account = { accessKey: 'old', secretKey: 'secret', defaultTopicPerm: usual, topicPerms }
    const path = join(this.#directory, 'plain_acl.yml')
    writeFileSync(path, JSON.stringify({ accounts: [account] }))
    await this.#must(['importAcl', '-c', CLUSTER, '-f', path, '--yes'])
    for (const attempt of ATTEMPTS) {
      const [type, name = ''] = attempt.resource.split(':')
      const isExpected =
        type === 'Topic' && (named.get(name) ?? usual).includes(attempt.action.toUpperCase())
      const holds = this.#cluster.brokers.every(
        (broker) => isAllowed(broker, 'old', attempt) === isExpected,
      )
      ensure(holds, 'after importAcl', { attempt, account })
    }
    await this.#must(`deleteUser -c ${CLUSTER} -u old`)
  }

  /** A consumer connects, and the operator grants a permission that `doctor` says it lacks. */
  async #consume(user: string): Promise<void> {
    const topic = this.#pick([...TOPICS, ...TOPICS, '*', 'Pay*', 'Orders,Topic:Payroll'])
    const client = new Client(this.#cluster, user, { accessKey: user, secretKey: 'secret' })
    const consumerDataSet = [
      { groupName: 'billing', subscriptionDataSet: [{ topic, subString: '*' }] },
    ]
    const request = { code: RequestCode.HEART_BEAT, body: { clientID: user, consumerDataSet } }
    for (const { broker, acl } of this.#accountsIn([...this.#scope(), `User:${user}`])) {
      const { code } = await client.ask(broker.address, request)
      const isExpected = ['Group:billing', `Topic:${topic}`].every(
        (resource) => decisionOn(acl, { resource, action: 'Sub', host: HOSTS[0]! }) === 'Allow',
      )
      if (TOPICS.includes(topic))
        ensure((code !== ResponseCode.NO_PERMISSION) === isExpected, 'a heartbeat', { user, topic })
    }
    await client.close()
    await this.#followRemedy('consumerRejected', isLacking)
  }

  /** `doctor` reports a producer only if its rejections last, so this runs once. */
  async #produce(user: string): Promise<void> {
    const client = new Client(this.#cluster, user, { accessKey: user, secretKey: 'secret' })
    for (const topic of Array(6).fill(TOPICS).flat()) {
      const request = { code: RequestCode.SEND_MESSAGE_V2, ext: sendHeader(topic), body: 'x' }
      const attempt = { resource: `Topic:${topic}`, action: 'Pub', host: HOSTS[0]! }
      for (const { broker, acl } of this.#accountsIn(['-c', `User:${user}`])) {
        const isSent = (await client.ask(broker.address, request)).code === ResponseCode.SUCCESS
        ensure(isSent === (decisionOn(acl, attempt) === 'Allow'), 'a send', { user, topic })
      }
      await this.#cluster.loop.pass(1_100)
    }
    await client.close()
    await this.#followRemedy('producerRejected', isLacking)
  }

  async #reconcile(): Promise<void> {
    await this.#followRemedy('aclsDiffer', (problem, { resource }) =>
      names(/permissions for (\S+)/.exec(problem)![1]!, resource),
    )
  }

  /** Judges every printed command with the oracle, and runs one of them. */
  async #followRemedy(
    kind: string,
    isAnnounced: (problem: string, attempt: Attempt, isGained: boolean) => boolean,
  ): Promise<void> {
    const remedies = (await this.#cluster.doctor()).findings
      .filter((finding) => finding.kind === kind)
      .flatMap(({ problem, advice }) =>
        new Advice(kind, problem, advice).commands.map((line) => ({ problem, line })),
      )
    for (const { problem, line } of remedies) {
      for (const { acl, user } of this.#accountsIn(wordsOf(line))) {
        const after = applied(acl, wordsOf(line))
        const changed = ATTEMPTS.filter(
          (one) => (decisionOn(acl, one) === 'Allow') !== (decisionOn(after, one) === 'Allow'),
        )
        const isUseful = kind === 'aclsDiffer' || changed.some(({ host }) => host === HOSTS[0])
        ensure(isUseful && problem.includes(` ${user} `), `${line} does not help`, { problem, acl })
        for (const attempt of changed) {
          const before = decisionOn(acl, attempt)
          ensure(before !== 'Deny', `${line} lifts a Deny`, { attempt, acl })
          ensure(
            isAnnounced(problem, attempt, before !== 'Allow'),
            `${line} changes more than it says`,
            { attempt, acl },
          )
        }
      }
    }
    if (remedies.length === 0) return
    const words = wordsOf(this.#pick(remedies).line)
    for (const account of this.#accountsIn(words)) account.acl = applied(account.acl, words)
    await this.#must(words)
  }
}

/** The ACL after a printed command. */
function applied(acl: readonly Entry[], words: readonly string[]): Entry[] {
  const listAt = (flag: string): string[] =>
    words.includes(flag) ? words[words.indexOf(flag) + 1]!.split(',') : []
  const [[policy = 'Custom'], [decision = '']] = [listAt('--policyType'), listAt('-d')]
  assert.match(words[0] ?? '', /^(update|delete)Acl$/)
  return listAt('-r')
    .map((resource) => ({
      policy,
      resource,
      decision,
      actions: listAt('-a'),
      addresses: listAt('-i'),
    }))
    .reduce<Entry[]>(words[0] === 'deleteAcl' ? withoutEntry : withEntry, [...acl])
}
