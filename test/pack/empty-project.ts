/**
 * The machine of a user of the packages: Node.js with npm, and a project in which nothing but
 * the tarballs is installed. The tarballs are made in a copy of the checkout, so that the checkout
 * stays as it is.
 */
import assert from 'node:assert/strict'
import { cpSync, mkdirSync, writeFileSync } from 'node:fs'
import { basename, delimiter, dirname, join } from 'node:path'
import type { TestContext } from 'node:test'
import { NEEDS_EVERYTHING } from '../support/external-tools.ts'
import { ProgramCache } from '../support/program-cache.ts'
import { type CommandResult, ROOT, runCommand } from '../support/run-command.ts'

const LEFT_OUT = new Set(['node_modules', 'dist', 'testdata', 'tmp', '.git', '.ringledger'])
const CACHE = new ProgramCache('ringledger-test', 8 * 60_000)

/** It has the plain name, because npm runs the install scripts of the others with that one. */
export const OLDEST_NODE = 'node'
export const TOO_OLD = 'RingLedger needs Node.js 26.1 or newer, but this is [\\d.]+: install it .*'

export interface Packed {
  /** A fresh clone in which `npm run pack:all` was typed. */
  readonly checkout: string
  readonly tarballs: readonly string[]
}

/** Makes a git repository from the files of this checkout, and returns its path. */
export async function newRepository(root: string): Promise<string> {
  const checkout = join(root, 'checkout')
  cpSync(ROOT, checkout, {
    recursive: true,
    filter: (source) => !LEFT_OUT.has(basename(source)),
  })
  const git = ['-c', 'user.name=test', '-c', 'user.email=test@localhost']
  const commit = [...git, 'commit', '--quiet', '--message', 'the files under test']
  for (const args of [['init', '--quiet'], ['add', '--all'], commit]) {
    const done = await runCommand('git', args, { cwd: checkout })
    assert.equal(done.code, 0, done.stderr)
  }
  return checkout
}

/** Packs everything in a new repository. */
export async function packAll(root: string): Promise<Packed> {
  const checkout = await newRepository(root)
  const tarballs = join(root, 'tarballs')
  const pack = ['run', '--silent', 'pack:all', '--', tarballs]
  const packed = await runCommand('npm', pack, { cwd: checkout })
  assert.equal(packed.code, 0, packed.stdout + packed.stderr)
  return { checkout, tarballs: packed.stdout.trim().split('\n') }
}

/**
 * Several versions of Node.js, each in its own directory below `node_modules`, package managers
 * and a bundler: fetched once from the npm registry.
 */
export function fetchNodes(): string {
  const manifest = join(import.meta.dirname, 'nodes', 'package.json')
  return CACHE.once('nodes', [manifest], (made) => {
    cpSync(manifest, join(made, 'package.json'))
    CACHE.run('npm', ['install', '--prefer-offline', '--no-audit', '--no-fund'], made)
  })
}

/** Like fetchNodes, for one test. Skips it without the registry, unless the run needs everything. */
export function nodesFor(context: TestContext): string | undefined {
  try {
    return fetchNodes()
  } catch (error) {
    if (NEEDS_EVERYTHING) throw error
    context.skip(`no Node.js from the npm registry: ${error}`)
    return undefined
  }
}

export class EmptyProject {
  readonly directory: string
  readonly #nodes: string
  readonly #node: string | undefined

  /** `nodes` is the result of fetchNodes. `node` names one of them, to use instead of this one. */
  constructor(directory: string, nodes: string, node?: string) {
    mkdirSync(directory)
    this.directory = directory
    this.#nodes = nodes
    this.#node = node
  }

  /** Runs a plain `npm install`, as users do. */
  async install(...packages: readonly string[]): Promise<void> {
    const done = await this.type('npm', ['install', '--prefer-offline', '--no-audit', ...packages])
    assert.equal(done.code, 0, done.stdout + done.stderr)
  }

  /** The path of a command that was installed here, as `npx` finds it. */
  command(name: string): string {
    return join(this.directory, 'node_modules', '.bin', name)
  }

  /** Runs a program of the project. */
  run(program: string, ...args: readonly string[]): Promise<CommandResult> {
    return this.type('node', [program, ...args])
  }

  /** Runs what a user types in the project's directory. `node` is the name of a Node to use. */
  type(
    program: string,
    args: readonly string[],
    node: string | undefined = this.#node,
  ): Promise<CommandResult> {
    return runCommand(program, args, { cwd: this.directory, env: this.#environment(node) })
  }

  /** With a Node.js that is too old, the command prints one sentence and fails. */
  async assertRejectsOldNodes(program: string, ...args: readonly string[]): Promise<void> {
    for (const node of ['node-12', 'node-26.0']) {
      const { code, stdout, stderr } = await this.type(program, args, node)
      assert.match(stderr, new RegExp(`^${TOO_OLD}\\n$`), `${program} on ${node}: ${stderr}`)
      assert.deepEqual([code, stdout], [1, ''])
    }
  }

  /** Calls a package manager or the bundler. */
  manage([program = '', ...args]: readonly string[]): Promise<CommandResult> {
    return this.type(join(this.#nodes, 'node_modules', '.bin', program), args)
  }

  /** Copies a file of the checkout into the project. */
  copy(file: string): string {
    const name = basename(file)
    cpSync(join(ROOT, file), join(this.directory, name))
    return name
  }

  write(name: string, text: string): void {
    writeFileSync(join(this.directory, name), text)
  }

  /** This Node comes first, for npm too. Variables of the test runner are removed. */
  #environment(node: string | undefined): NodeJS.ProcessEnv {
    const { NODE_OPTIONS: _options, NODE_TEST_CONTEXT: _context, ...rest } = process.env
    const bin = node ? join(this.#nodes, 'node_modules', node, 'bin') : dirname(process.execPath)
    const XDG_CACHE_HOME = join(dirname(this.directory), 'cache')
    return { ...rest, XDG_CACHE_HOME, PATH: `${bin}${delimiter}${rest.PATH}` }
  }
}
