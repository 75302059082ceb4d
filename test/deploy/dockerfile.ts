/**
 * Runs the steps of the Dockerfile without an engine, and then the container's command: each stage
 * is a folder, and each step runs in it with chroot. The first argument is a folder with what the
 * base image has: Debian, Node.js 26 below /usr/local, and a user `node`. Needs root;
 * test/README.md says how to make the folder.
 */
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import {
  copyFileSync,
  cpSync,
  existsSync,
  globSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join, resolve } from 'node:path'
import { ROOT } from '../support/run-command.ts'
import { ServerProcess } from './server-process.ts'

const DOCKERFILE = join(ROOT, 'deploy/docker/Dockerfile')
/** What an engine gives to a container that it builds, and the certificates of this machine. */
const FROM_HOST = ['/etc/resolv.conf', '/etc/ssl/certs/ca-certificates.crt']
/** In a mount namespace of its own, so that nothing stays mounted. $0 is the folder. */
const MOUNTS = 'mount -t proc proc "$0/proc" && mount --bind /dev "$0/dev"'
const PATHS = 'PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin'

interface Stage {
  readonly folder: string
  workDirectory: string
  user: string
  command: readonly string[]
  readonly variables: string[]
}

class Build {
  readonly #base: string
  readonly #directory: string = mkdtempSync(join(tmpdir(), 'dockerfile-'))
  readonly #named = new Map<string, Stage>()
  #stage: Stage | undefined

  constructor(base: string) {
    this.#base = base
  }

  get stage(): Stage {
    if (this.#stage === undefined) throw new Error('the first step must be FROM')
    return this.#stage
  }

  step(instruction: string, rest: string): void {
    process.stdout.write(`${instruction} ${rest}\n`)
    if (instruction === 'FROM') this.#from(rest)
    else if (instruction === 'RUN') this.#run(rest)
    else if (instruction === 'COPY') this.#copy(rest.split(' '))
    else if (instruction === 'WORKDIR') this.stage.workDirectory = rest
    else if (instruction === 'ENV') this.stage.variables.push(rest)
    else if (instruction === 'USER') this.stage.user = rest
    else if (instruction === 'CMD') this.stage.command = JSON.parse(rest)
    else if (!['VOLUME', 'EXPOSE'].includes(instruction)) throw new Error(`what is ${instruction}?`)
  }

  remove(): void {
    rmSync(this.#directory, { recursive: true, force: true })
  }

  #from(text: string): void {
    const [, name] = / AS (\S+)$/.exec(text) ?? []
    const folder = join(this.#directory, name ?? 'last')
    call('cp', ['-a', this.#base, folder])
    for (const path of FROM_HOST) {
      mkdirSync(join(folder, path, '..'), { recursive: true })
      copyFileSync(path, join(folder, path))
    }
    this.#stage = { folder, workDirectory: '/', user: 'root', command: [], variables: [] }
    if (name !== undefined) this.#named.set(name, this.#stage)
  }

  #run(command: string): void {
    mkdirSync(join(this.stage.folder, this.stage.workDirectory), { recursive: true })
    call('unshare', inside(this.stage, ['sh', '-c', command]))
  }

  /** Either the whole clone, or files of another stage. */
  #copy(words: readonly string[]): void {
    const { folder, workDirectory } = this.stage
    const to = resolve(workDirectory, words.at(-1) ?? '')
    if (words.length === 2 && words[0] === '.') {
      mkdirSync(join(folder, to), { recursive: true })
      const files = spawnSync('git', ['ls-files', '-z'], { cwd: ROOT, encoding: 'utf8' }).stdout
      for (const file of files.split('\0').filter((path) => existsSync(join(ROOT, path)))) {
        if (file !== '') cpSync(join(ROOT, file), join(folder, to, file), { recursive: true })
      }
      return
    }
    const source = this.#named.get(words[0]?.replace('--from=', '') ?? '')
    if (source === undefined) throw new Error(`there is no stage ${words[0]}`)
    const found = globSync(join(source.folder, words[1] ?? ''))
    if (found.length !== 1) throw new Error(`${words[1]} is ${found.map((path) => basename(path))}`)
    copyFileSync(found[0] ?? '', join(folder, to))
  }
}

function inside(stage: Stage, command: readonly string[], ...options: string[]): string[] {
  const { folder, workDirectory, user } = stage
  const loopback = options.includes('--net') ? 'ip link set lo up && ' : ''
  const script = `${loopback}${MOUNTS} && exec chroot --userspec=${user} "$0" /usr/bin/env -i "$@"`
  const environment = [PATHS, 'RINGLEDGER_READY_FD=3', 'HOME=/tmp', ...stage.variables]
  const certificates = process.env.NODE_EXTRA_CA_CERTS
  if (certificates !== undefined) environment.push(`NODE_EXTRA_CA_CERTS=${FROM_HOST[1]}`)
  const line = [...environment, 'sh', '-c', 'cd "$0" && exec "$@"', workDirectory, ...command]
  return ['--mount', ...options, 'sh', '-c', script, folder, ...line]
}

function call(command: string, args: readonly string[]): void {
  const { status, error } = spawnSync(command, args, { stdio: 'inherit' })
  if (error !== undefined) throw error
  if (status !== 0) throw new Error(`${command} ended with ${status}`)
}

const [base] = process.argv.slice(2)
if (base === undefined) throw new Error('usage: node test/deploy/dockerfile.ts <folder>')
const build = new Build(base)
try {
  const lines = readFileSync(DOCKERFILE, 'utf8')
    .replace(/^#.*\n/gm, '')
    .replaceAll('\\\n', '')
  for (const [, instruction = '', rest = ''] of lines.matchAll(/^([A-Z]+) (.+)$/gm)) {
    build.step(instruction, rest)
  }
  const run = (...settings: string[]): ServerProcess =>
    new ServerProcess(
      'unshare',
      inside(build.stage, [...build.stage.command, ...settings], '--net'),
    )
  await assert.rejects(run().reached('listening'), /allowAnonymous=true/)
  const server = run('allowAnonymous=true')
  await server.reached('serving')
  await server.stop()
  process.stdout.write(`the container serves, and ends when it is asked to:\n${server.log}`)
} finally {
  build.remove()
}
