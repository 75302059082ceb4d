/**
 * The procedures of docs/operate on one cluster, under applications that live through all of them.
 * PROCEDURES=a,b (or all) selects them, and SEED=n repeats an order. The upgrade comes first.
 */
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { randomBetween, seededRandom } from '@ringledger/base'
import { Cluster } from '../harness/cluster.ts'
import { lacksRelease, releasedCheckout } from '../harness/released.ts'
import { missingTools } from '../support/external-tools.ts'
import { ROOT } from '../support/run-command.ts'
import { Applications } from './applications.ts'
import { PROCEDURES, REPLICAS, type Site } from './procedures.ts'

const SEED = Number(process.env.SEED ?? Math.floor(Math.random() * 1e9))
/** All of them would add up to ten minutes to their suite. */
const BY_DEFAULT = 'restore-group,lost-majority'
let site: Site | undefined

function order(): string[] {
  const known = Object.keys(PROCEDURES)
  const wanted = process.env.PROCEDURES ?? BY_DEFAULT
  const names = wanted === 'all' ? known : wanted.split(',')
  for (const name of names) assert.ok(known.includes(name), `${name} is none of ${known}`)
  const random = seededRandom(SEED)
  const shuffled: string[] = []
  for (const name of names.filter((one) => one !== 'upgrade')) {
    shuffled.splice(randomBetween(random, 0, shuffled.length + 1), 0, name)
  }
  return names.includes('upgrade') ? ['upgrade', ...shuffled] : shuffled
}

async function open(isOutdated: boolean): Promise<Site> {
  const outdated = new Set(isOutdated ? REPLICAS : [])
  const checkout = (id: string): string => (outdated.has(id) ? releasedCheckout() : ROOT)
  const cluster = await Cluster.start({ nodes: 3, joining: 1, checkout })
  site = { cluster, outdated, applications: new Applications(cluster) }
  const endpoints = REPLICAS.map((id) => cluster.addressOf(id)).join(';')
  await site.applications.start(cluster.addressOf(await cluster.leader()), endpoints)
  return site
}

async function close(): Promise<void> {
  await site?.applications.stop()
  await site?.cluster.stop()
  site = undefined
}

after(close)

for (const name of order()) {
  const skip = missingTools('java', 'mvn') || (name === 'upgrade' && lacksRelease())
  test(`${name} loses only what its page says (SEED=${SEED})`, { skip }, async () => {
    try {
      const current = site ?? (await open(name === 'upgrade'))
      await PROCEDURES[name](current)
      await current.applications.verify()
    } catch (error) {
      // The next procedure gets a new cluster, so that it does not fail for this one.
      process.stderr.write(`${name}: ${(error as Error).message}\n${site?.cluster.logs() ?? ''}`)
      await close()
      throw error
    }
  })
}
