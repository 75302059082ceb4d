/**
 * Runs one scenario in a process of its own and reports to `run.ts`. When this process exits, it
 * also stops the processes and deletes the files of the scenario, even after a signal or when its
 * parent has exited.
 */
import type { Context, Effort, Scenario, ScenarioMessage } from './scenario.ts'

function report(message: ScenarioMessage): void {
  process.send?.(message)
}

async function run(url: string, effort: Effort): Promise<void> {
  const { scenario } = (await import(url)) as { scenario: Scenario }
  report({ kind: 'scenario', title: scenario.title, plots: scenario.plots })
  const missed: string[] = []
  const context: Context = {
    ...effort,
    parameters: parametersOf(scenario, effort.parameters),
    missed: (goals) => missed.push(...goals),
    show: (line) => report({ kind: 'progress', line }),
    point: (point) => report({ kind: 'point', point }),
    ratio: (name, value) => report({ kind: 'ratio', name, value }),
  }
  await scenario.run(context)
  if (missed.length > 0) report({ kind: 'failed', reason: `missed: ${missed.join('; ')}` })
}

/** @throws Error for a parameter that would be ignored, which would give misleading results */
function parametersOf({ parameters = {} }: Scenario, given: Effort['parameters']) {
  const isFlag = (text = ''): boolean => text === 'true' || text === 'false'
  for (const [name, value] of Object.entries(given)) {
    if (Object.hasOwn(parameters, name) && (isFlag(value) || !isFlag(parameters[name]))) continue
    throw new Error(`--with ${name}=${value}: the parameters are ${JSON.stringify(parameters)}`)
  }
  return { ...parameters, ...given }
}

const onOrphaned = (): never => process.exit(1)
process.once('disconnect', onOrphaned)
for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, onOrphaned)
const [url = '', effort = '{}'] = process.argv.slice(2)
try {
  await run(url, JSON.parse(effort) as Effort)
} catch (error) {
  report({ kind: 'failed', reason: error instanceof Error ? (error.stack ?? '') : String(error) })
  process.exitCode = 1
}
process.off('disconnect', onOrphaned)
process.disconnect?.()
