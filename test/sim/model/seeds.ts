/** Runs the script of a seed, and notes which requests, commands and situations it has had. */
import { RemotingClient } from '@ringledger/network'
import { requestName } from '@ringledger/protocol'
import { drain } from '../../../packages/mqadmin/src/commands/cluster/drain.ts'
import { Cluster } from './cluster.ts'
import { scriptOf } from './generate.ts'
import { runScript } from './sequence.ts'
import { shrink } from './shrink.ts'
import { reached } from './suspects.ts'

export { runScript, scriptOf }

export interface SeedResult {
  readonly seed: number
  /** Empty if every promise held. */
  readonly failure: string
  readonly script: readonly string[]
  readonly used: readonly string[]
}

const used = new Set<string>()
const { request } = RemotingClient.prototype
const { mqadmin } = Cluster.prototype
RemotingClient.prototype.request = function (this: RemotingClient, ...values) {
  used.add(requestName(values[0].code).split(' ')[0] as string)
  return request.apply(this, values)
}
Cluster.prototype.mqadmin = function (this: Cluster, words) {
  used.add(words[0] as string)
  return mqadmin.call(this, words)
}
const { run } = drain
drain.run = (...values) => {
  used.add(drain.name)
  return run(...values)
}

export async function runSeed(seed: number): Promise<SeedResult> {
  const script = scriptOf(seed)
  used.clear()
  reached.clear()
  const found = { script, failure: await runScript(script) }
  const result = { seed, used: [...used, ...reached] }
  return {
    ...result,
    ...(found.failure === '' ? found : await shrink(found, runScript)),
  }
}
