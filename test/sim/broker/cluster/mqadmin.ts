/** Runs shipped commands as processes, which an operator can kill at any time. */
import { Admin } from '../../../../packages/mqadmin/src/client/admin.ts'
import { AdminError } from '../../../../packages/mqadmin/src/client/errors.ts'
import type { TextSink, View } from '../../../../packages/mqadmin/src/client/view.ts'
import { drain } from '../../../../packages/mqadmin/src/commands/cluster/drain.ts'
import { forgetBroker } from '../../../../packages/mqadmin/src/commands/cluster/forget-broker.ts'
import { spread } from '../../../../packages/mqadmin/src/commands/cluster/spread.ts'
import type { Shared } from '../environment.ts'
import { Host, Thread } from '../event-loop.ts'
import { ADMIN } from '../settings.ts'

const COMMANDS = { spread, drain, forgetBroker }

export interface Invocation {
  readonly command: keyof typeof COMMANDS
  readonly brokerName: string
  readonly ordered: boolean
}

export interface Command {
  readonly name: string
  /** For the trace. */
  readonly options?: object
  run(admin: Admin, progress: TextSink): Promise<View>
}

export interface Exit {
  readonly outcome: 'done' | 'failed' | 'killed'
  /** The result or the error. */
  readonly text: string
  /** Its progress lines. */
  readonly printed: string
}

export function runMqadmin(
  world: Shared,
  { command, ...options }: Invocation,
  killAfterMs: number,
): Promise<Exit> {
  const run: Command['run'] = (admin, progress) => COMMANDS[command].run(admin, options, progress)
  return runCommand(world, { name: command, options, run }, killAfterMs)
}

export function runCommand(
  world: Shared,
  { name, options = {}, run }: Command,
  killAfterMs: number,
): Promise<Exit> {
  const { loop, wires, nameServers, scenario } = world
  const thread = new Thread(new Host('10.0.3.1'))
  const say = (text: string): void => world.say('mqadmin', text.trim())
  let printed = ''
  const write = (text: string): void => {
    printed += text
    say(text)
  }
  say(`${name} ${JSON.stringify(options)}`)
  return new Promise((resolve) => {
    const exit = (outcome: Exit['outcome'], text = ''): void => {
      if (thread.isDead) return
      thread.isDead = true
      wires.closeAll(thread.host, 0)
      say(`${outcome} ${text}`)
      world.count(`${name} ${outcome}`)
      loop.plan(loop.director, 0, () => resolve({ outcome, text, printed }))
    }
    loop.plan(loop.director, killAfterMs, () => exit('killed'))
    loop.spawn(thread, async () => {
      const admin = new Admin(
        { addresses: nameServers.addresses, source: 'option' },
        { timeoutMs: 1_000, credentials: scenario.hasUsers ? ADMIN : undefined },
      )
      try {
        const { json } = await run(admin, { isTTY: true, write })
        exit('done', JSON.stringify(json))
      } catch (error) {
        if (!(error instanceof AdminError)) throw error
        exit('failed', error.message)
      }
    })
  })
}
