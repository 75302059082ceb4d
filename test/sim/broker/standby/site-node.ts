/**
 * A replica of a site. Stands in for the parts of the main thread that stop and start its other
 * threads, around the shipped fence and promotion.
 */

import type { Succession } from '@ringledger/base'
import { LedgerError } from '@ringledger/base'
import { isRemovedReplica, storeLayout } from '@ringledger/io'
import { promoteStore } from '../../../../packages/broker/src/process/promotion.ts'
import { Fence } from '../../../../packages/broker/src/process/succession.ts'
import { SuccessionExchange } from '../../../../packages/broker/src/process/succession-exchange.ts'
import { ledgerSettingsOf } from '../../../../packages/broker/src/settings/ledger-settings.ts'
import type { Promotion } from '../../../../packages/broker/src/shared/broker-group-changes.ts'
import type { NodeSettings } from '../../../../packages/settings/src/node-settings.ts'
import { Ending } from '../../ending.ts'
import { Thread } from '../event-loop.ts'
import { SimNode } from '../node.ts'
import { SimWitness } from '../witness.ts'
import { type Site, siteOf } from './scenario.ts'

const FIRST_QUERY_MS = 1_000
const CONTACT_EVERY_MS = 5_000
const LAST_RESPONSE_MS = 50

const inSite = (Replica: typeof SimNode | typeof SimWitness) =>
  class extends Replica {
    readonly site: Site = siteOf(this.world.scenario, this.number)
    hasPower = true
    fence: Fence | undefined
    /** Outlives the threads of a replica that is fenced. */
    main: Thread | undefined

    get isFenced(): boolean {
      return this.fence?.succession !== undefined
    }

    override start(): void {
      if (!this.hasPower || this.main !== undefined) return
      const { settings, disk, world } = this
      const onFenced = (): void => {
        world.say(this.name, 'is fenced')
        world.count('fenced')
        world.loop.plan(world.loop.director, 0, () => this.onFenced())
      }
      const fence = new Fence({ settings, disk, log: this.onLog.bind(this), onFenced })
      this.fence = fence
      this.main = new Thread(this.host)
      world.loop.spawn(this.main, async () => {
        const exchange = new SuccessionExchange(settings, fence)
        if (!this.isFenced && fence.groupId !== '') {
          await Promise.race([exchange.query(), world.loop.pass(FIRST_QUERY_MS)])
        }
        if (this.isFenced) exchange.announce()
        else super.start()
        setInterval(() => {
          if (this.isFenced) exchange.announce()
          else if (!this.process?.registration?.leaderId) void exchange.query()
        }, CONTACT_EVERY_MS)
      })
    }

    override stop(ending: Ending, downMs?: number): void {
      if (this.main !== undefined) this.main.isDead = true
      this.main = undefined
      super.stop(ending, downMs)
    }

    onFenced(): void {
      this.stop(Ending.kill, 0)
    }

    onSuperseded(claim: Succession): void {
      this.fence?.onClaim(claim)
    }

    /** In place of `mqadmin store make-standby`, which needs real files. */
    makeStandby(): void {
      this.empty({ joinsGroup: true })
    }

    /** A new host with the files of a first installation at its site. */
    rebuild(): void {
      this.empty({ joinsGroup: false })
    }

    empty(settings: Partial<NodeSettings>): void {
      this.stop(Ending.kill, 50)
      this.disk = this.newDisk()
      this.fence = undefined
      this.world.network.diskReplaced(this.number)
      Object.assign(this.settings, settings)
    }
  }

export class SiteNode extends inSite(SimNode) {
  onPromotion(promotion: Promotion): void {
    this.world.loop.plan(this.main as Thread, LAST_RESPONSE_MS, () => {
      this.stop(Ending.kill, 100)
      try {
        promoteStore(this.settings, promotion, this.disk)
      } catch (error) {
        if (!(error instanceof LedgerError) || error.code !== 'BAD_REQUEST') throw error
        this.onLog('error', error.message)
      }
    })
  }
}

export class SiteWitness extends inSite(SimWitness) {
  override onFenced(): void {
    super.onFenced()
    const layout = storeLayout(ledgerSettingsOf(this.settings).store)
    if (isRemovedReplica(this.disk, layout)) this.empty({})
  }
}
