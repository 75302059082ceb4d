/** Machines that are only network namespaces, with the processes of a generated deployment. */
import assert from 'node:assert/strict'
import { cpSync, globSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { filesIn } from '../../../packages/cli/src/commands/configure/folder.ts'
import { systemHost } from '../../../packages/cli/src/commands/install/host.ts'
import { rolesOf, servicesOf } from '../../../packages/cli/src/commands/install/services.ts'
import { systemEnvironment } from '../../../packages/config/src/environment.ts'
import type { Owner } from '../../harness/client-test.ts'
import { eventually } from '../../harness/eventually.ts'
import { ROOT, runCommand } from '../../support/run-command.ts'
import { Network } from '../namespaces.ts'
import { ServerProcess } from '../server-process.ts'
import { FILL, type Finding, type Machine, survey } from './survey.ts'

const PATH = `PATH=${join(ROOT, 'bin')}:${dirname(process.execPath)}:${process.env.PATH}`

export interface Host extends Machine {
  readonly name: string
  /** Starts a script, which must `exec` its server. */
  start(script: string): ServerProcess
}

export class Hosts {
  readonly directory: string = mkdtempSync(join(tmpdir(), 'exposure-'))
  /** The administrator's machine, and then the stranger's. */
  readonly outside: Host
  readonly #network = new Network()
  readonly #surveyed: Host[] = []
  readonly #processes: ServerProcess[] = []
  #count = 0

  constructor(owner: Owner) {
    owner.after(async () => {
      await Promise.all(this.#processes.map((one) => one.stop('SIGKILL')))
      this.#network.remove()
      rmSync(this.directory, { recursive: true, force: true })
    })
    this.outside = this.join('outside', '10.0.0.99')
  }

  /** A machine that is not part of the deployment. */
  join(role: string, address: string): Host {
    const { name } = this.#network.join(`h${this.#count++}`, address)
    const on = [...this.#network.on(name), 'env', PATH]
    const run = async (words: readonly string[]): Promise<string> => {
      const { code, stdout, stderr } = await runCommand('ip', [...on, ...words])
      assert.equal(code, 0, `${words.join(' ')}\n${stdout}${stderr}`)
      return stdout
    }
    const start = (script: string): ServerProcess => {
      const started = new ServerProcess('ip', [...on, 'sh', '-ec', script])
      this.#processes.push(started)
      return started
    }
    return { name, role, address, run, start }
  }

  add(role: string, address: string): Host {
    const host = this.join(role, address)
    this.#surveyed.push(host)
    return host
  }

  /** Returns the folder. */
  async configure(words: string): Promise<string> {
    const folder = join(this.directory, 'cluster')
    await this.outside.run(['ringledger', 'configure', ...words.split(' '), '--dir', folder])
    return folder
  }

  /**
   * Runs the command lines of the units that `ringledger install` would start, with a directory for
   * the host's absolute paths. Resolves with that when all of them listen.
   */
  async install(host: Host, folder: string): Promise<string> {
    const own = join(this.directory, host.name)
    const moved = (text: string): string =>
      text.replace(/\/(etc|var\/lib)\/ringledger/g, own).replaceAll('/opt/ringledger', ROOT)
    cpSync(folder, own, { recursive: true })
    for (const path of globSync(`${own}/**/*.*`)) {
      writeFileSync(path, moved(readFileSync(path, 'utf8')))
    }
    const read = filesIn(own)
    const environment = { ...systemEnvironment(), addresses: [host.address] }
    const roles = rolesOf(read, { ...systemHost(), environment })
    const starts = servicesOf(roles, (name) => read(name) !== undefined).map(({ unit }) => {
      const text = moved(readFileSync(join(ROOT, 'deploy/systemd', unit), 'utf8'))
      const setting = (key: string) => new RegExp(`^${key}=(.*)`, 'm').exec(text)?.[1]
      const load = `set -af; STATE_DIRECTORY=${own}; . ${setting('EnvironmentFile') ?? '/dev/null'}`
      return host.start(`${load}; exec ${setting('ExecStart')}`).reached('listening')
    })
    await Promise.all(starts)
    return own
  }

  /** `environment`: a script that gives `mqadmin` its name servers and keys. */
  async fill(environment: string): Promise<void> {
    for (const command of FILL) {
      const run = () => this.outside.run(['sh', '-c', `${environment} && mqadmin ${command}`])
      await eventually(run, { what: command, pauseMs: 500 })
    }
  }

  survey(): Promise<Finding[]> {
    return survey(this.#surveyed, this.outside.run)
  }
}
