/** Runs a measurement in a Node.js process of its own, and combines the results of its rounds. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { OwnProcess } from '../../../test/harness/line-process.ts'
import { median } from '../../reports/median.ts'
import type { MetricsSnapshot } from '../scenario.ts'

/**
 * The program takes `input` as JSON, and prints a line of JSON for each of its phases.
 * @throws Error with its log when it fails
 */
export async function figuresOfChild(
  program: URL,
  input: object,
  directory: string,
): Promise<MetricsSnapshot[]> {
  const logPath = join(directory, 'measurement.log')
  const env = { ...process.env, HOME: directory }
  const args = [fileURLToPath(program), JSON.stringify(input)]
  const lines: string[] = []
  const child = new OwnProcess({ command: process.execPath, args, env, logPath }, (line) => {
    if (line.startsWith('{')) lines.push(line)
  })
  await child.closed()
  if (child.exitCode === 0) return lines.map((line) => JSON.parse(line) as MetricsSnapshot)
  throw new Error(`${args.join(' ')} failed: ${readFileSync(logPath, 'utf8')}`)
}

/** By phase. */
export function mediansOf(rounds: readonly MetricsSnapshot[][]): MetricsSnapshot[] {
  return (rounds[0] ?? []).map((figures, phase) => {
    const medianOf = (name: string): number =>
      median(rounds.map((round) => round[phase]?.[name] ?? Number.NaN))
    return Object.fromEntries(Object.keys(figures).map((name) => [name, medianOf(name)]))
  })
}
