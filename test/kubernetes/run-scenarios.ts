/** Runs scenarios on one new cluster. Invariant: no acknowledged message is lost in any of them. */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { releasedCheckout } from '../harness/released.ts'
import { ROOT } from '../support/run-command.ts'
import { Cluster } from './cluster.ts'
import { Release } from './release.ts'
import { installChart, SCENARIOS } from './scenarios.ts'
import type { Impact } from './traffic.ts'

export function imageOf(checkout: string): Record<string, string> {
  const { version } = JSON.parse(readFileSync(join(checkout, 'package.json'), 'utf8'))
  return { [`ringledger:${version}`]: checkout }
}

/** The first scenario decides how the deployment is installed. A failed run keeps its logs. */
export async function runScenarios(
  names: readonly string[],
  onImpact: (name: string, impact: Impact) => void,
  keepsLogs = (): boolean => false,
): Promise<void> {
  const cluster = new Cluster()
  const release = new Release(cluster)
  let isGood = false
  try {
    const released = names.includes('upgrade') ? imageOf(releasedCheckout()) : {}
    await cluster.start({ ...released, ...imageOf(ROOT) })
    await (SCENARIOS[names[0] ?? '']?.install ?? installChart)(release)
    console.log(`${new Date().toISOString()} installed`)
    for (const name of names) {
      const scenario = SCENARIOS[name]
      assert.ok(scenario, `there is no scenario ${name}`)
      onImpact(name, await release.traffic.during(() => scenario.run(release)))
      await release.assertStored(release.traffic.kept)
    }
    isGood = !keepsLogs()
  } finally {
    if (!isGood) console.error(`The logs are in ${cluster.directory}`)
    await release.stop()
    await cluster.end(!isGood)
  }
}
