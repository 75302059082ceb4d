/**
 * A broker group with users, TLS and a group address, and the planned operations of the manual on
 * it. It has three replicas, and a fourth that replaces one of them. With a relay, a second broker
 * group of one replica stands behind it too. An open one has no users or certificates.
 */

import { X509Certificate } from 'node:crypto'
import { once } from 'node:events'
import {
  appendFileSync,
  existsSync,
  mkdtempSync,
  readdirSync,
  renameSync,
  rmSync,
  utimesSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { connect } from 'node:tls'
import { makeSelfSigned } from '@ringledger/network'
import { type Credentials, signed } from '@ringledger/protocol'
import { CLUSTER_NAME, Cluster, STEADY_LEADER } from '../harness/cluster.ts'
import { eventually } from '../harness/eventually.ts'
import { mqadmin, mqadminAt, signedBy } from '../harness/mqadmin.ts'
import { ask } from '../harness/name-server.ts'
import { reconfigure } from '../harness/reconfigure.ts'
import { type LocalRelay, startLocalRelay, startRelay } from '../harness/relay.ts'
import { sendRequest } from '../load/load-message.ts'
import { ROOT } from '../support/run-command.ts'

const SEGMENT_BYTES = 1024 * 1024
const OLD_SEGMENTS = 2
const FILLER = Buffer.alloc(SEGMENT_BYTES / 32)
const SPARE = 'n3'
const OLD_BROKER_USER = JSON.stringify({ accessKey: 'node', secretKey: 'node-secret' })
const NEW_BROKER_USER = JSON.stringify({ accessKey: 'node2', secretKey: 'node2-secret' })

/** What leads the clients to the leader. */
export type Front = keyof typeof GROUP_ADDRESSES
const GROUP_ADDRESSES = {
  'shared port': 'shared',
  relay: 'balanced',
  'local relay': undefined,
  none: undefined,
} as const

type Signal = 'SIGTERM' | 'SIGKILL'

/** The wall times between which routes may have lacked a replica. */
export interface Absence {
  readonly fromMs: number
  readonly toMs: number
}

export class Operator {
  /** The checkout that a replica runs from its next start on. */
  #checkout: string
  readonly #isOpen: boolean
  admin: Credentials | undefined
  readonly application: Credentials | undefined
  cluster!: Cluster
  /** For gRPC clients. */
  endpoint = ''
  localRelay?: LocalRelay
  /** `cluster` is the first. */
  readonly brokerGroups: Cluster[] = []
  /** Runs between the steps of an operation, so that the pauses of clients do not add up. */
  afterStep: () => Promise<void> = async () => {}
  /** Runs before a step in which the leader may drain connections, with its last absence. */
  beforeDrain: (absence: Absence) => Promise<void> = async () => {}
  readonly #absences = new Map<string, Absence>()
  readonly #certificates = mkdtempSync(join(tmpdir(), 'certificates-'))

  private constructor(checkout: string, isOpen: boolean) {
    this.#checkout = checkout
    this.#isOpen = isOpen
    if (isOpen) return
    this.admin = { accessKey: 'admin', secretKey: 'admin-secret' }
    this.application = { accessKey: 'shop', secretKey: 'shop-secret' }
  }

  static async start(checkout: string, front: Front, isOpen: boolean): Promise<Operator> {
    const operator = new Operator(checkout, isOpen)
    await operator.#start(front)
    return operator
  }

  async stop(): Promise<void> {
    const keepData = process.env.KEEP_LOGS !== undefined
    for (const one of this.brokerGroups.toReversed()) await one.stop({ keepData })
    rmSync(this.#certificates, { recursive: true })
  }

  /**
   * The followers first, so that a replica that has just started becomes the leader. The last of
   * `signals` also ends the remaining replicas.
   */
  async restartOneByOne(signals: readonly Signal[] = ['SIGTERM']): Promise<void> {
    const { cluster } = this
    const leader = await cluster.leader()
    const ids = [...cluster.runningIds.filter((one) => one !== leader), leader]
    for (const [at, id] of ids.entries()) {
      await this.#prepareDrain()
      const fromMs = Date.now()
      await cluster.kill(id, signals[Math.min(at, signals.length - 1)])
      await cluster.boot(id)
      await Promise.all([this.#awaitReturn(id, fromMs), this.afterStep()])
    }
  }

  /** By the changelog's steps. */
  upgrade(): Promise<void> {
    if (this.#isOpen) this.#configure({ allowAnonymous: 'true' })
    this.#checkout = ROOT
    return this.restartOneByOne()
  }

  /** By the steps of docs/operate/upgrade.md. */
  async downgrade(checkout: string, signals?: readonly Signal[]): Promise<void> {
    if (!this.#isOpen) {
      this.#configure({ allowReplicasWithoutSecret: 'true' })
      await this.restartOneByOne()
    }
    this.#configure({ allowReplicasWithoutSecret: undefined, allowAnonymous: undefined })
    this.#checkout = checkout
    await this.restartOneByOne(signals)
  }

  async restartLocalRelay(): Promise<void> {
    await this.#prepareDrain()
    await this.localRelay?.restart()
  }

  async electMaster(): Promise<void> {
    await this.#prepareDrain()
    const leader = await this.cluster.leader()
    const next = this.cluster.runningIds.find((id) => id !== leader) as string
    await this.#run(`electMaster --brokerName ${this.cluster.name} -b ${Number(next.slice(1)) + 1}`)
    await this.cluster.leads(next)
  }

  /** The one that is not planned. */
  async killLeader(): Promise<void> {
    const leader = await this.cluster.leader()
    const fromMs = Date.now()
    await this.cluster.kill(leader, 'SIGKILL')
    await this.afterStep()
    await this.cluster.boot(leader)
    await this.#awaitReturn(leader, fromMs)
  }

  async replaceLeader(): Promise<void> {
    await this.#prepareDrain()
    const { cluster } = this
    const leader = await cluster.leader()
    const line = `replaceMember --brokerName ${cluster.name} -o ${leader} -i ${SPARE} -m ${cluster.peerAddressOf(SPARE)}`
    // It serves only once it has been added.
    await Promise.all([cluster.boot(SPARE), this.#run(line)])
    await this.afterStep()
    this.#absences.set(SPARE, { fromMs: 0, toMs: Date.now() })
    await cluster.kill(leader, 'SIGTERM')
  }

  /** The segments from before the applications' start expire. */
  async expireSegments(): Promise<void> {
    const { cluster } = this
    const old = cluster.runningIds.flatMap((id) => this.#segmentsOf(id).slice(0, OLD_SEGMENTS))
    for (const path of old) utimesSync(path, 1, 1)
    await this.#run(`deleteExpiredCommitLog -c ${CLUSTER_NAME}`)
    const isDeleted = async () => !old.some(existsSync) || undefined
    await eventually(isDeleted, { what: 'the deletion of expired segments' })
  }

  async backUpLeader(): Promise<void> {
    const { directory } = this.cluster
    const configPath = configPathOf(this.cluster, await this.cluster.leader())
    const words = ['store', 'backup', '-c', configPath, '--to', join(directory, 'backup')]
    await mqadmin(words, [0], signedBy(this.admin))
  }

  /** Clients and replicas meet the new ones at their next connection. */
  async renewCertificates(): Promise<void> {
    const { cluster } = this
    const { fingerprint256 } = new X509Certificate(this.#writeCertificate('server'))
    this.#writeCertificate('peer')
    for (const id of cluster.runningIds) {
      const isRenewed = async () =>
        (await fingerprintAt(cluster.addressOf(id))) === fingerprint256 || undefined
      await eventually(isRenewed, { what: `the new certificate of ${id}` })
    }
  }

  /** Those of the administrator and of the brokers. No name server here has users. */
  async changeKeys(): Promise<void> {
    const secretKey = 'new-admin-secret'
    await this.#run(`updateUser -c ${CLUSTER_NAME} -u admin -p ${secretKey}`)
    this.admin = { ...this.admin, secretKey }
    this.#configure({
      initAuthenticationUser: this.#initialUser,
      innerClientAlternateCredentials: NEW_BROKER_USER,
    })
    await this.restartOneByOne()
    this.#configure({
      innerClientAuthenticationCredentials: NEW_BROKER_USER,
      innerClientAlternateCredentials: OLD_BROKER_USER,
    })
    await this.restartOneByOne()
    this.#configure({ innerClientAlternateCredentials: undefined })
    await this.restartOneByOne()
    await this.#run(`deleteUser -c ${CLUSTER_NAME} -u node`)
  }

  async #awaitReturn(id: string, fromMs: number): Promise<void> {
    await this.#run('doctor --wait 120')
    this.#absences.set(id, { fromMs, toMs: Date.now() })
  }

  async #prepareDrain(): Promise<void> {
    const absence = this.#absences.get(await this.cluster.leader())
    if (absence !== undefined) await this.beforeDrain(absence)
  }

  async #start(front: Front): Promise<void> {
    const tls = ['server', 'peer'].flatMap((side) => {
      this.#writeCertificate(side)
      const path = join(this.#certificates, side)
      return [`${side}.certPath=${path}.pem`, `${side}.keyPath=${path}.key`]
    })
    const trust = `peer.trustCertPath=${join(this.#certificates, 'peer-trusted.pem')}`
    const options = [...tls, trust, 'peer.mode=enforcing', 'test.mode.enable=false']
    const JAVA_OPT = this.#isOpen ? '' : options.map((one) => `-Dtls.${one}`).join(' ')
    const common = {
      groupAddress: GROUP_ADDRESSES[front],
      checkout: () => this.#checkout,
      environment: () => ({ JAVA_OPT }),
      settings: {
        ...STEADY_LEADER,
        ...(!this.#isOpen && {
          authenticationEnabled: 'true',
          authorizationEnabled: 'true',
          initAuthenticationUser: this.#initialUser,
          innerClientAuthenticationCredentials: OLD_BROKER_USER,
        }),
        mappedFileSizeCommitLog: `${SEGMENT_BYTES}`,
        // With 64 KiB or less, Node.js cannot send to 0.5.0.
        maxMessageSize: `${4 * FILLER.length}`,
        cleanResourceInterval: '500',
      },
    } as const
    const cluster = await Cluster.start({ ...common, nodes: 3, joining: 1 })
    this.cluster = cluster
    const replicas = cluster.runningIds.map((id) => cluster.addressOf(id))
    this.endpoint = front === 'none' ? replicas.join(';') : cluster.groupAddress
    this.brokerGroups.push(cluster)
    if (front === 'relay' || front === 'local relay') {
      const second = await Cluster.start({
        ...common,
        nodes: 1,
        beside: { cluster, name: 'Second' },
      })
      this.brokerGroups.push(second)
      // The brokers' certificates are self-signed, and are renewed.
      const tls = 'tls.client.authServer=false'
      if (front === 'local relay') this.localRelay = await startLocalRelay(cluster, tls)
      else await startRelay(cluster, '-b', second.name, '--listen', second.groupAddress, tls)
    }
    await this.cluster.createTopic('Old', 1, this.admin)
    if (this.application !== undefined) await this.#admit(this.application)
    const leader = await this.cluster.leader()
    for (let bytes = 0; bytes < (OLD_SEGMENTS + 1) * SEGMENT_BYTES; bytes += FILLER.length) {
      await ask(this.cluster.addressOf(leader), signed(sendRequest('Old', 0, FILLER), this.admin))
    }
  }

  async #admit({ accessKey, secretKey }: Credentials): Promise<void> {
    await this.#run(`createUser -c ${CLUSTER_NAME} -u ${accessKey} -p ${secretKey}`)
    const permissions = '-r Topic:*,Group:* -a Pub,Sub -d Allow'
    await this.#run(`createAcl -c ${CLUSTER_NAME} -s User:${accessKey} ${permissions}`)
    // That client reads the configuration of its consumer groups.
    const ofMessaging = '-r Group:messaging-* -a Sub,Get -d Allow'
    await this.#run(`createAcl -c ${CLUSTER_NAME} -s User:${accessKey} ${ofMessaging}`)
  }

  get #initialUser(): string {
    return JSON.stringify({ username: this.admin.accessKey, password: this.admin.secretKey })
  }

  #run(line: string): Promise<string> {
    return mqadminAt(this.cluster, line.split(' '), this.admin)
  }

  /** Edits every broker.conf. Undefined removes a setting. */
  #configure(settings: Readonly<Record<string, string | undefined>>): void {
    for (const id of this.cluster.ids) reconfigure(this.cluster, id, settings)
  }

  #segmentsOf(id: string): string[] {
    const directory = join(this.cluster.storeOf(id), `dledger-${id}`, 'data')
    return readdirSync(directory)
      .sort()
      .map((name) => join(directory, name))
  }

  /** It is trusted beside the earlier ones before it is in use. */
  #writeCertificate(side: string): string {
    const { cert, key } = makeSelfSigned(`${side} ${performance.now()}`)
    const path = join(this.#certificates, side)
    appendFileSync(`${path}-trusted.pem`, `${cert}\n`)
    for (const [suffix, text] of Object.entries({ key, pem: cert })) {
      writeFileSync(`${path}.new`, text)
      renameSync(`${path}.new`, `${path}.${suffix}`)
    }
    return cert
  }
}

function configPathOf({ directory }: Cluster, id: string): string {
  return join(directory, `${id}.conf`)
}

async function fingerprintAt(address: string): Promise<string> {
  const [host, port] = address.split(':')
  const socket = connect({ host, port: Number(port), rejectUnauthorized: false })
  try {
    await once(socket, 'secureConnect')
    return socket.getPeerCertificate().fingerprint256
  } finally {
    socket.destroy()
  }
}
