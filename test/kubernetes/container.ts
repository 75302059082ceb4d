/**
 * Stands in for a container runtime. An image is a root directory with this machine's /usr and a
 * checkout. A container is process 1 of its own namespaces, and can write only to its volumes.
 */
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import * as fs from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { IS_BUILT } from '../harness/programs.ts'
import { ROOT } from '../support/run-command.ts'

const CHECKOUT = '/opt/ringledger'
const COMPILE_CACHE = '/var/cache/node'
const IMAGE_ENV = {
  PATH: `${CHECKOUT}/bin:/opt:/usr/bin:/bin`,
  HOME: '/home/node',
  NODE_COMPILE_CACHE: COMPILE_CACHE,
}

export interface Mount {
  readonly from: string
  readonly to: string
  readonly isReadOnly: boolean
}

export interface ContainerSpec {
  /** The pod's: it gets the files `log` and `exec`. */
  readonly directory: string
  readonly root: string
  readonly networkNamespace: string
  readonly hostName: string
  readonly userId: number
  readonly mounts: readonly Mount[]
  readonly env: Readonly<Record<string, string>>
  readonly command: readonly string[]
}

/** Builds the root directory of an image. All images share the directory `etc`. */
export function makeImage(root: string, checkout: string, etc: string): void {
  const bind = (from: string, to: string, mode = 'ro'): void => {
    if (fs.statSync(from).isDirectory()) fs.mkdirSync(join(root, to), { recursive: true })
    else fs.writeFileSync(join(root, to), '')
    execFileSync('mount', ['--bind', '-o', mode, from, join(root, to)])
  }
  // Like that of the test runner, it outlives the run: compiling the sources dominates a start.
  const cache = join(tmpdir(), 'node-compile-cache', basename(root))
  for (const path of [join(root, CHECKOUT), join(root, 'proc'), cache]) {
    fs.mkdirSync(path, { recursive: true })
  }
  fs.chmodSync(cache, 0o1777)
  bind(cache, COMPILE_CACHE, 'rw')
  for (const path of ['/usr', '/bin', '/lib', '/lib64'].filter(fs.existsSync)) bind(path, path)
  // The host's /usr/bin may have an older one.
  bind(process.execPath, '/opt/node')
  bind('/dev', '/dev', 'rw')
  bind(etc, '/etc')
  // Without the lock file, `bin` runs the built package, as in the real image.
  const isLeftOut = (name: string): boolean =>
    name.startsWith('.') || (name === 'pnpm-lock.yaml' && IS_BUILT && checkout === ROOT)
  for (const name of fs.readdirSync(checkout).filter((one) => !isLeftOut(one))) {
    bind(join(checkout, name), join(CHECKOUT, name))
  }
}

const quoted = (words: readonly string[]): string =>
  words.map((word) => `'${word.replaceAll("'", "'\\''")}'`).join(' ')

export class Container {
  /** Resolves with the exit code. */
  readonly exited: Promise<number>
  /** Resolves with the id of its process 1, as the agent sees it. */
  readonly #pid: Promise<number>
  readonly #execPath: string
  #hasExited = false

  constructor(spec: ContainerSpec) {
    const { directory, root, mounts, userId } = spec
    const variables = Object.entries({ ...IMAGE_ENV, ...spec.env }).map((pair) => pair.join('='))
    const asUser = ['setpriv', `--reuid=${userId}`, `--regid=${userId}`, '--clear-groups']
    const enter = ['chroot', root, ...asUser, '--no-new-privs', 'env', '-i', ...variables]
    const script = [
      'read pid rest </proc/self/stat; echo $pid >&3; exec 3>&-',
      quoted(['hostname', spec.hostName]),
      quoted(['mount', '-t', 'proc', 'proc', join(root, 'proc')]),
      ...mounts.map(({ from, to, isReadOnly }) => {
        return quoted(['mount', '--bind', '-o', isReadOnly ? 'ro' : 'rw', from, join(root, to)])
      }),
      `exec ${quoted([...enter, ...spec.command])}`,
    ]
    const namespaces = ['--mount', '--uts', '--pid', '--fork', '--kill-child']
    const line = [`--net=/run/netns/${spec.networkNamespace}`, 'unshare', ...namespaces]
    const log = fs.openSync(join(directory, 'log'), 'a')
    const child = spawn('nsenter', [...line, 'sh', '-ec', script.join('\n')], {
      stdio: ['ignore', log, log, 'pipe'],
      // Linux shares the CPU between sessions, as Kubernetes does between pods.
      detached: true,
    })
    fs.closeSync(log)
    this.#execPath = join(directory, 'exec')
    this.#pid = once(child.stdio[3] as NodeJS.EventEmitter, 'data').then(([text]) => {
      const pid = Number(String(text))
      const exec = `exec nsenter -t ${pid} -m -u -n -p ${quoted(enter)} "$@"\n`
      fs.writeFileSync(this.#execPath, exec)
      return pid
    })
    this.exited = once(child, 'exit').then(([code]) => {
      this.#hasExited = true
      fs.rmSync(this.#execPath, { force: true })
      return code ?? 137
    })
  }

  async exec(command: readonly string[]): Promise<void> {
    await this.#pid
    await once(spawn('sh', [this.#execPath, ...command], { stdio: 'ignore' }), 'exit')
  }

  async signal(name: NodeJS.Signals): Promise<void> {
    const pid = await this.#pid
    try {
      if (!this.#hasExited) process.kill(pid, name)
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error
    }
  }
}
