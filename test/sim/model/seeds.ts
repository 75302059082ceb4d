/** Runs the script of a seed, and notes which requests and commands it has used. */
import { RemotingClient } from '@ringledger/network'
import { requestName } from '@ringledger/protocol'
import { scriptOf } from './generate.ts'
import { Step } from './script.ts'
import { runScript } from './sequence.ts'
import { shrink } from './shrink.ts'

export { runScript, scriptOf }

export interface SeedResult {
  readonly seed: number
  /** Empty if every promise held. */
  readonly failure: string
  readonly script: readonly string[]
  readonly used: readonly string[]
}

const codes = new Set<number>()
const { request } = RemotingClient.prototype
RemotingClient.prototype.request = function (this: RemotingClient, ...values) {
  codes.add(values[0].code)
  return request.apply(this, values)
}

export async function runSeed(seed: number): Promise<SeedResult> {
  const whole = scriptOf(seed)
  codes.clear()
  const found = { script: whole, failure: await runScript(whole) }
  const commands = whole.map((line) => new Step(line)).filter(({ verb }) => verb === 'mqadmin')
  const used = [
    ...codes.values().map((code) => requestName(code).split(' ')[0] as string),
    ...commands.map((step) => step.word(0)),
  ]
  return { seed, used, ...(found.failure === '' ? found : await shrink(found, runScript)) }
}
