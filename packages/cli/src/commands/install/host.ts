/** What `ringledger install` needs of the host. Tests supply a directory and record the commands. */
import { spawnSync } from 'node:child_process'
import { connect } from 'node:net'
import { setTimeout as delay } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { type HostPort, systemClock } from '@ringledger/base'
import { type ConfigEnvironment, systemEnvironment } from '@ringledger/config/environment'

/** The one that systemd gives to services. */
const SERVICE_PATH = '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin'
const CONNECT_TIMEOUT_MS = 3_000

export interface InstallHost {
  /** The directory below which all absolute paths lie. */
  readonly root: string
  /** Of the package that runs. */
  readonly packageDirectory: string
  readonly isSuperuser: boolean
  readonly environment: ConfigEnvironment
  run(words: readonly string[]): { readonly isOk: boolean; readonly output: string }
  accepts(address: HostPort): Promise<boolean>
  monotonicMs(): number
  pause(durationMs: number): Promise<void>
  say(line: string): void
}

export function systemHost(): InstallHost {
  return {
    root: '/',
    packageDirectory: fileURLToPath(new URL('../../../../../', import.meta.url)),
    isSuperuser: process.getuid?.() === 0,
    environment: systemEnvironment(),
    run([program = '', ...words]) {
      const options = { cwd: '/', env: { PATH: SERVICE_PATH }, encoding: 'utf8' } as const
      const { status, stdout, stderr, error } = spawnSync(program, words, options)
      return { isOk: status === 0, output: error?.message ?? `${stderr}${stdout}`.trim() }
    },
    accepts({ host, port }) {
      return new Promise((resolve) => {
        const end = (isConnected: boolean) => (): void => {
          socket.destroy()
          resolve(isConnected)
        }
        const socket = connect({ host, port, timeout: CONNECT_TIMEOUT_MS }, end(true))
        socket.on('timeout', end(false)).on('error', end(false))
      })
    },
    monotonicMs: systemClock.monotonicMs,
    pause: delay,
    say: (line) => void process.stdout.write(`${line}\n`),
  }
}
