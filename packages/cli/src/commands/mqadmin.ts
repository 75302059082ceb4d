/** Runs `mqadmin` on the standard streams of this process. */

/** Resolves with the exit code. */
export async function mqadminMain(
  argv: readonly string[],
  environment: NodeJS.ProcessEnv = process.env,
): Promise<number> {
  // Loaded only now: most commands of the quick start import this file without calling it.
  const { mqadminOnDemand } = await import('@ringledger/mqadmin/on-demand')
  const io = { stdout: process.stdout, stderr: process.stderr, stdin: () => process.stdin }
  return await mqadminOnDemand(argv, io, environment)
}
