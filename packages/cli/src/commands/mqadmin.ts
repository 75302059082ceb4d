/** Runs `mqadmin` on the standard streams of this process. */
import { mqadminMain as run } from '../mqadmin/main.ts'

/** Resolves with the exit code. */
export async function mqadminMain(
  argv: readonly string[],
  environment: NodeJS.ProcessEnv = process.env,
): Promise<number> {
  const io = { stdout: process.stdout, stderr: process.stderr, stdin: () => process.stdin }
  return await run(argv, io, environment)
}
