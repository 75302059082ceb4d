/** Runs the shipped `mqadmin` as operators do. */
import assert from 'node:assert/strict'
import type { Credentials } from '@ringledger/protocol'
import { type CommandResult, runCommand } from '../support/run-command.ts'
import { programPath } from './programs.ts'

const PROGRAM = programPath('mqadmin')

export function runMqadmin(
  args: readonly string[],
  environment: NodeJS.ProcessEnv = {},
): Promise<CommandResult> {
  const env = { ...process.env, ...environment }
  return runCommand(process.execPath, [PROGRAM, ...args], { env })
}

/** The environment in which `mqadmin` signs its requests. */
export function signedBy({ accessKey, secretKey }: Credentials): NodeJS.ProcessEnv {
  return { ROCKETMQ_ACCESS_KEY: accessKey, ROCKETMQ_SECRET_KEY: secretKey }
}

/**
 * Resolves with what it printed.
 * @throws AssertionError when its exit code is none of `codes`
 */
export async function mqadmin(
  args: readonly string[],
  codes: readonly number[] = [0],
  environment: NodeJS.ProcessEnv = {},
): Promise<string> {
  const { code, stdout, stderr } = await runMqadmin(args, environment)
  assert.ok(codes.includes(code ?? -1), `mqadmin ${args.join(' ')}: ${code}\n${stdout}${stderr}`)
  return stdout
}

/** A command that must succeed in a cluster. */
export function mqadminAt(
  { nameServer }: { readonly nameServer: string },
  args: readonly string[],
  credentials?: Credentials,
): Promise<string> {
  return mqadmin([...args, '-n', nameServer], [0], credentials && signedBy(credentials))
}
