/**
 * Reads and changes the brokers of the old broker group, with Apache's admin requests. Invariant:
 * the master is fenced together with a change of its broker id and with a stamp, and only a broker
 * that still has both is made a master again. So neither a broker that somebody else demoted, nor
 * one that other replicas have migrated, is ever promoted.
 */

import { LedgerError, pushAll } from '@ringledger/base'
import { BrokerStatus, crc32, RequestCode } from '@ringledger/protocol'
import { type DLedgerPeer, plainEndOf } from '../copy/dledger-stream.ts'
import type { SourceMode } from './control.ts'
import type { Attempt, Settings } from './records.ts'
import { bodyOf, type Remote } from './remote.ts'

/** The old master's broker id while it is displaced. The other old brokers get the next ones. */
export const OLD_MASTER_ID = 100
const FENCED: Settings = { brokerRole: 'SLAVE', brokerId: String(OLD_MASTER_ID) }
/** In the year 4821. An election undoes a change of role, but not this setting. */
const FIRST_STAMP = 9e13
/** Without these, a fenced master of 5.x loses messages. */
const LOSSLESS: Settings = {
  // Its timer would drop a message after three tries.
  timerEnableRetryUntilSuccess: 'true',
  // It would drop a popped message that it fails to redeliver. This stops its scans for those.
  reviveScanTime: '-1',
}
/**
 * Apache 5 records the end of a transaction up to 3 s late, and it would be committed again. A
 * thread of 5.5 spins with this setting, so it lasts only from `tune` until the fence.
 */
const OP_INTERVAL = 'transactionOpBatchInterval'
const TUNING: Settings = { ...LOSSLESS, [OP_INTERVAL]: '10' }
/** A scan for popped messages waits up to 4 s for more of them. */
export const TUNING_MS = 5_000
/** For a broker that may be gone, while clients wait. */
const SHORT_TIMEOUT_MS = 1_000

export interface LogRange {
  readonly minPosition: number
  /** Where the copy of the whole log ends. */
  readonly maxPosition: number
  readonly bootedAt: string
  readonly version: string
}

export interface Master {
  readonly address: string
  readonly haAddress: string
  readonly mode: SourceMode
  readonly settings: Settings
}

export class OldBrokers {
  readonly remote: Remote
  readonly #brokerName: string
  /** The file size of a broker group in DLedger mode. Known once any settings were read. */
  #ledgerFileBytes: number | undefined

  constructor(remote: Remote, brokerName: string) {
    this.remote = remote
    this.#brokerName = brokerName
  }

  /** @throws LedgerError, also if another broker has this address now */
  async settingsOf(address: string, timeoutMs?: number): Promise<Settings> {
    const request = { code: RequestCode.GET_BROKER_CONFIG }
    const text = (await bodyOf(this.remote, address, request, timeoutMs)).toString('utf8')
    // Apache writes these lines without escapes.
    const lines = text.matchAll(/^([^=\n\r\u2028\u2029]+)=(.*)$/gm)
    const settings: Settings = Object.fromEntries(Array.from(lines, ([, ...pair]) => pair))
    if (settings.brokerName !== this.#brokerName || 'electionTimeoutMs' in settings) {
      throw new LedgerError(
        'BAD_REQUEST',
        `${address} is not an Apache broker of ${this.#brokerName}`,
      )
    }
    const isLedger = modeOf(settings) === 'DLedger mode'
    this.#ledgerFileBytes = isLedger ? Number(settings.mappedFileSizeCommitLog) : undefined
    return settings
  }

  async rangeOf(address: string): Promise<LogRange> {
    const request = { code: RequestCode.GET_BROKER_RUNTIME_INFO }
    const status = BrokerStatus.decode(await bodyOf(this.remote, address, request), address)
    const end = status.require('commitLogMaxOffset')
    const fileBytes = this.#ledgerFileBytes
    return {
      // An empty log begins at -1.
      minPosition: Math.max(0, status.require('commitLogMinOffset')),
      maxPosition: fileBytes === undefined ? end : plainEndOf(end, fileBytes),
      bootedAt: String(status.require('bootTimestamp')),
      version: status.or('brokerVersionDesc', 'unknown'),
    }
  }

  /** The first candidate that is the master, or that a migration has fenced. It may be a relay. */
  async findMaster(candidates: readonly string[]): Promise<Master> {
    let failure: unknown = new LedgerError(
      'BAD_REQUEST',
      `the name servers list no master of ${this.#brokerName}: wait until it has registered, or check brokerName and namesrvAddr`,
    )
    for (const candidate of new Set(candidates)) {
      try {
        const settings = await this.settingsOf(candidate)
        if (settings.brokerRole === 'SLAVE' && settings.brokerId !== FENCED.brokerId) continue
        const { brokerIP1, brokerIP2, listenPort, haListenPort } = settings
        const haAddress = `${brokerIP2 || brokerIP1}:${haListenPort}`
        return {
          address: `${brokerIP1}:${listenPort}`,
          haAddress,
          mode: modeOf(settings),
          settings,
        }
      } catch (error) {
        failure = error
      }
    }
    throw failure
  }

  /** What an attempt changes. */
  savedOf({ settings }: Master): Settings {
    const keys = ['brokerRole', ...Object.keys(TUNING)].filter((key) => key in settings)
    return Object.fromEntries(keys.map((key) => [key, settings[key] as string]))
  }

  /**
   * A name server of 4.9 lets the last registration win, so a master of 4.9 gives up id 0 now. One
   * of 5.x, which has the tuned settings, would stop serving pulls under another id.
   */
  async prepare({ master, saved }: Attempt): Promise<void> {
    if (!(OP_INTERVAL in saved)) await this.#set(master, { brokerId: String(OLD_MASTER_ID) })
  }

  /** Returns the time until the master's services have all read the new settings. */
  async tune({ master, saved }: Attempt): Promise<number> {
    if (!(OP_INTERVAL in saved)) return 0
    await this.#set(master, TUNING)
    return TUNING_MS
  }

  /** Makes the broker register with the name servers now. */
  async poke(address: string): Promise<void> {
    const { brokerPermission = '6' } = await this.settingsOf(address)
    await this.#set(address, { brokerPermission })
  }

  /** Settles only when every request has. */
  async fence({ master, others, electsMaster, stamp, saved }: Attempt): Promise<void> {
    const noSends = { startAcceptSendRequestTimeStamp: stamp }
    const own = saved[OP_INTERVAL]
    const tuning = own === undefined ? {} : { ...LOSSLESS, [OP_INTERVAL]: own }
    const changes = [this.#set(master, { ...FENCED, ...tuning, ...noSends })]
    if (electsMaster)
      pushAll(
        changes,
        others.map((one) => this.#set(one, noSends)),
      )
    await Promise.allSettled(changes)
    await Promise.all(changes)
  }

  /** @throws LedgerError unless the master is the same process as before, and in this state */
  async expectMaster(attempt: Attempt, state: 'writable' | 'fenced'): Promise<LogRange> {
    const { master, bootedAt } = attempt
    const [{ brokerRole }, range] = await Promise.all([
      this.settingsOf(master),
      this.rangeOf(master),
    ])
    if (range.bootedAt !== bootedAt) {
      throw new LedgerError('CLOSED', `the old master ${master} was restarted`)
    }
    if ((brokerRole === 'SLAVE') === (state === 'fenced')) return range
    throw new LedgerError('CLOSED', `the role of the old master ${master} is ${brokerRole} now`)
  }

  /**
   * Undoes the changes of an attempt at the master, as far as they are still in effect. Returns a
   * warning for the operator, or ''.
   */
  async restoreMaster(attempt: Attempt): Promise<string> {
    const { master, saved, bootedAt, stamp } = attempt
    const [settings, range] = await Promise.all([this.settingsOf(master), this.rangeOf(master)])
    const isFenced = settings.brokerRole === 'SLAVE' && settings.brokerId === FENCED.brokerId
    if (isFenced && settings.startAcceptSendRequestTimeStamp !== stamp) {
      throw new LedgerError('BAD_REQUEST', `${master} was fenced by another migration`)
    }
    const changes = sendsAllowed(settings, stamp)
    for (const [key, tuned] of Object.entries(TUNING)) {
      const own = saved[key]
      if (settings[key] === tuned && own !== undefined && own !== tuned) changes[key] = own
    }
    let warning = ''
    if (settings.brokerId === FENCED.brokerId) {
      const wasRestarted = range.bootedAt !== bootedAt
      // An operator may have promoted a slave while the master was down.
      const successor = wasRestarted ? await this.otherMaster(attempt) : undefined
      if (successor === undefined)
        Object.assign(changes, { brokerId: '0', brokerRole: saved.brokerRole })
      // It stays a slave, under an id that no longer looks like the fence.
      else changes.brokerId = String(OLD_MASTER_ID - 1)
      if (successor === undefined && wasRestarted && isFenced) {
        warning =
          `the old master ${master} was started while it was fenced. It accepts sends again, but ` +
          'restart it once more, or it delivers no delayed messages and checks no transactions'
      }
    }
    if (Object.keys(changes).length > 0) await this.#set(master, changes)
    return warning
  }

  /** Undoes `fence` at the other brokers. False if one of this attempt cannot be reached. */
  async restoreOthers({ others, absent, electsMaster, stamp }: Attempt): Promise<boolean> {
    if (!electsMaster) return true
    const restore = async (address: string): Promise<void> => {
      const changes = sendsAllowed(await this.settingsOf(address, SHORT_TIMEOUT_MS), stamp)
      if (Object.keys(changes).length > 0) await this.#set(address, changes)
    }
    const results = await Promise.allSettled([...others, ...absent].map(restore))
    return results.slice(0, others.length).every(({ status }) => status === 'fulfilled')
  }

  /** Another old broker that has become the master. */
  async otherMaster({ others }: Attempt): Promise<string | undefined> {
    const roles = await Promise.all(
      others.map((address) =>
        this.settingsOf(address, SHORT_TIMEOUT_MS).then(
          ({ brokerRole }) => brokerRole,
          () => 'SLAVE',
        ),
      ),
    )
    return others.find((_, at) => roles[at] !== 'SLAVE')
  }

  /**
   * After the seal: makes the broker a slave under an id that no new replica has. True if it was a
   * master.
   */
  async retire(address: string, id: number, mustRegister: boolean): Promise<boolean> {
    const { brokerRole, brokerId, brokerPermission = '6' } = await this.settingsOf(address)
    if (mustRegister || brokerRole !== 'SLAVE' || brokerId !== String(id)) {
      await this.#set(address, { brokerRole: 'SLAVE', brokerId: String(id), brokerPermission })
    }
    return brokerRole !== 'SLAVE'
  }

  /** Apache's broker also rewrites its `broker.conf`. */
  async #set(address: string, settings: Settings): Promise<void> {
    const lines = Object.entries(settings).map((pair) => pair.join('='))
    const request = { code: RequestCode.UPDATE_BROKER_CONFIG, body: Buffer.from(lines.join('\n')) }
    await bodyOf(this.remote, address, request)
  }
}

/** The same for every attempt of the replicas with these addresses. */
export function stampOf(replicas: readonly string[]): string {
  const bytes = Buffer.from(replicas.toSorted().join())
  return String(FIRST_STAMP + crc32(bytes, 0, bytes.length))
}

function sendsAllowed(settings: Settings, stamp: string): Record<string, string> {
  const isOurs = settings.startAcceptSendRequestTimeStamp === stamp
  return isOurs ? { startAcceptSendRequestTimeStamp: '0' } : {}
}

function modeOf(settings: Settings): SourceMode {
  if (settings.enableDLegerCommitLog === 'true') return 'DLedger mode'
  return settings.enableControllerMode === 'true' ? 'controller mode' : 'Master/Slave'
}

/** For a master in DLedger mode. */
export function ledgerPeerOf({ settings }: Master): DLedgerPeer {
  const { dLegerGroup: group = '', dLegerSelfId: id = '', dLegerPeers = '' } = settings
  const own = dLegerPeers.split(';').find((peer) => peer.startsWith(`${id}-`)) ?? ''
  return { address: own.slice(id.length + 1), group, id }
}
