/**
 * A server with systemd, on this machine: its files are those of this machine with its own changes
 * on top, without the checkout, and its network reaches only the other servers. Needs root. When
 * the test's process ends, however it does, the server is gone.
 */
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, mkdirSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { eventually } from '../harness/eventually.ts'
import { missingTools } from '../support/external-tools.ts'
import { type CommandResult, ROOT, runCommand } from '../support/run-command.ts'
import { type Network, noNamespaces } from './namespaces.ts'

/** Services of this machine are left out. $0 is the folder. */
const MAKE_ROOT = `
  mount -t tmpfs tmpfs "$0" && mkdir "$0/changes" "$0/work" "$0/root" &&
  mount -t overlay overlay -o "lowerdir=/,upperdir=$0/changes,workdir=$0/work" "$0/root" &&
  rm -rf "$0"/root/etc/systemd/system/* && echo made && exec sleep infinity`
/**
 * Starts the rest of the line in control groups of its own, named $0: servers that shared them
 * would end each other's processes. Their places are those of version 1, or of version 2.
 */
const IN_OWN_GROUPS = `
  for place in /sys/fs/cgroup/systemd /sys/fs/cgroup/unified /sys/fs/cgroup; do
    if [ -e "$place/cgroup.procs" ]; then
      mkdir -p "$place/$0" && echo $$ > "$place/$0/cgroup.procs" || exit 1
    fi
  done
  exec "$@"`
const REMOVE_GROUPS = `
  for place in /sys/fs/cgroup/systemd /sys/fs/cgroup/unified /sys/fs/cgroup; do
    if [ -d "$place/$0" ]; then find "$place/$0" -depth -type d -exec rmdir {} + ; fi
  done`
const PATHS = 'PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin'

/** Why there can be no such servers here; false if there can. */
export function noSystemd(): string | false {
  return missingTools('systemd-nspawn') || noNamespaces()
}

/** A process that is told to end when this one ends. Only so does a machine switch itself off. */
function startTied(...line: readonly string[]): ChildProcess {
  const options = ['--pdeathsig', 'TERM', ...line]
  return spawn('setpriv', options, { stdio: ['ignore', 'pipe', 'ignore'] })
}

function runs(child: ChildProcess | undefined): child is ChildProcess {
  return child !== undefined && child.exitCode === null && child.signalCode === null
}

async function end(child: ChildProcess | undefined, signal: NodeJS.Signals): Promise<void> {
  if (!runs(child)) return
  const ended = once(child, 'exit')
  child.kill(signal)
  await ended
}

export class SystemdServer {
  readonly name: string
  readonly address: string
  readonly #directory: string
  readonly #namespace: string
  /** Its mounts are those of the server. */
  #holder: ChildProcess | undefined
  #machine: ChildProcess | undefined

  /** The server's data gets a folder in `directory`: in memory it would take too much. */
  constructor(network: Network, name: string, address: string, directory: string) {
    network.join(name, address)
    this.name = name
    this.address = address
    this.#namespace = network.namespace(name)
    this.#directory = join(directory, name)
    for (const part of ['files', 'disk'])
      mkdirSync(join(this.#directory, part), { recursive: true })
  }

  async boot(): Promise<void> {
    const { pid } = (this.#holder ??= await this.#makeRoot())
    const node = process.execPath
    this.#machine = startTied(
      ...['sh', '-c', IN_OWN_GROUPS, this.#namespace],
      ...['nsenter', '--mount', '--target', String(pid), 'systemd-nspawn', '--quiet'],
      `--directory=${this.#directory}/files/root`,
      `--machine=${this.name}`,
      `--network-namespace-path=/run/netns/${this.#namespace}`,
      `--bind=${this.#directory}/disk:/var/lib/ringledger`,
      `--bind-ro=${node}:/usr/local/bin/node`,
      `--tmpfs=${ROOT}`,
      ...[
        '--register=no',
        '--keep-unit',
        '--link-journal=no',
        '--boot',
        '--',
        '--unit=multi-user.target',
      ],
    )
    this.#machine.stdout?.resume()
    await eventually(
      async () => {
        const { stdout } = await this.run('systemctl is-system-running')
        return /^(running|degraded)/.test(stdout) ? true : undefined
      },
      { what: `the boot of ${this.name}` },
    )
  }

  /** Runs lines of a shell as root, in the folder /root. */
  async run(script: string): Promise<CommandResult> {
    const parts = ['--mount', '--uts', '--ipc', '--net', '--pid', '--cgroup', '--root', '--wd']
    const shell = ['env', '-i', PATHS, 'HOME=/root', 'sh', '-c', `cd /root\n${script}`]
    return await runCommand('nsenter', ['--target', this.#init(), ...parts, ...shell])
  }

  /** Copies a file or folder of this machine to the server. */
  copyIn(from: string, to: string): void {
    cpSync(from, join('/proc', this.#init(), 'root', to), { recursive: true })
  }

  copyOut(from: string, to: string): void {
    cpSync(join('/proc', this.#init(), 'root', from), to, { recursive: true })
  }

  /** Its data is gone; the server must be off. */
  loseDisk(): void {
    rmSync(join(this.#directory, 'disk'), { recursive: true })
    mkdirSync(join(this.#directory, 'disk'))
  }

  async off(): Promise<void> {
    await end(this.#machine, 'SIGTERM')
  }

  async remove(): Promise<void> {
    // A killed systemd-nspawn would leave the server's processes behind. They end with the first.
    const init = this.#findInit()
    if (init !== undefined) process.kill(Number(init), 'SIGKILL')
    await this.off()
    await end(this.#holder, 'SIGKILL')
    await runCommand('sh', ['-c', REMOVE_GROUPS, this.#namespace])
  }

  /** The first process of the server. @throws Error while there is none */
  #init(): string {
    const init = this.#findInit()
    if (init === undefined) throw new Error(`${this.name} is off`)
    return init
  }

  #findInit(): string | undefined {
    if (!runs(this.#machine)) return undefined
    const { pid } = this.#machine
    return readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').split(' ')[0] || undefined
  }

  async #makeRoot(): Promise<ChildProcess> {
    const files = join(this.#directory, 'files')
    const holder = startTied('unshare', '--mount', 'sh', '-c', MAKE_ROOT, files)
    const [said] = await once(holder.stdout!, 'data')
    if (String(said) !== 'made\n') throw new Error(`no files for ${this.name}: ${said}`)
    return holder
  }
}
