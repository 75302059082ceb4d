/**
 * Runs another program in place of this one, because Node.js 20 has no `exec`. Invariant: whatever
 * signal ends this process ends the program too.
 */
import { spawn } from 'node:child_process'
import { constants } from 'node:os'

/** SIGKILL cannot be forwarded, but it closes this shell's input before a line has arrived. */
const WATCHDOG = 'read -r line || kill -9 "$0"'

/** The program gets `args`, and then the arguments of this process. */
export function runInstead(command, args) {
  const child = spawn(command, [...args, ...process.argv.slice(2)], { stdio: 'inherit' })
  // It is detached, so that Ctrl-C does not end it before the program.
  const options = { detached: true, stdio: ['pipe', 'ignore', 'ignore'] }
  const watchdog = spawn('/bin/sh', ['-c', WATCHDOG, String(child.pid)], options)
  // The program also runs without a watchdog, as in an image that has no shell.
  for (const source of [watchdog, watchdog.stdin]) source.on('error', () => {})
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGUSR2']) {
    process.on(signal, () => child.kill(signal))
  }
  child.on('exit', (code, signal) => {
    watchdog.stdin.end('\n')
    process.exitCode = code ?? 128 + constants.signals[signal]
  })
}
