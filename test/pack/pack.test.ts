/**
 * The packages as their users get them: tarballs made by `npm run pack:all`, installed by plain npm
 * in an empty project, with their types. Needs the npm registry.
 */
import assert from 'node:assert/strict'
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, dirname, join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { NEEDS_EVERYTHING } from '../support/external-tools.ts'
import { freeBasePort } from '../support/ports.ts'
import { ROOT, runCommand } from '../support/run-command.ts'
import {
  EmptyProject,
  fetchNodes,
  OLDEST_NODE,
  type Packed,
  packAll,
  TOO_OLD,
} from './empty-project.ts'
import { COMMANDS, useCluster } from './use-cluster.ts'

const PACKAGES = [
  'ringledger',
  'ringledger-engine',
  'ringledger-ledger-cli',
  'ringledger-messaging',
  'sharedarraybuffer-ringbuffer',
]
const STRICT = {
  strict: true,
  exactOptionalPropertyTypes: true,
  noUncheckedIndexedAccess: true,
  skipLibCheck: false,
  module: 'nodenext',
  target: 'es2022',
  noEmit: true,
}

const ENGINE_GUIDE = 'docs/engine.md'
/** The first program of that guide. */
const OPEN_LEDGER = /^import \{ openLedger \}[\s\S]*?(?=^```$)/m
/** How a package manager adds a tarball, and how it runs a program. */
const MANAGERS = [
  { name: 'pnpm', add: (tarball: string) => ['pnpm', 'add', tarball], run: ['pnpm', 'exec'] },
  {
    name: 'yarn',
    add: (tarball: string) => ['yarn', 'add', `ringledger@file:${tarball}`],
    run: ['yarn'],
  },
  { name: 'bun', add: (tarball: string) => ['bun', 'add', tarball], run: ['bunx', '--no-install'] },
]

/** Ports that the system assigns could go to another test before the program listens. */
const ports = async () => String(await freeBasePort([0, 1, 2]))

/** Puts the complete programs of these pages into the project, as they stand. */
function documentedPrograms(project: EmptyProject, pages: readonly string[]): string[] {
  const blocks = pages.flatMap((page) => [
    ...readFileSync(join(ROOT, page), 'utf8').matchAll(/^```ts\n(import [\s\S]*?)^```$/gm),
  ])
  return blocks.map(([, text = ''], at) => {
    const name = `documented-${at}.ts`
    project.write(name, text)
    return name
  })
}

describe('tarballs in an empty project', () => {
  const root = mkdtempSync(join(tmpdir(), 'ringledger-pack-'))
  let packed: Packed = { checkout: '', tarballs: [] }
  let nodes = ''
  /** Without the registry nothing can be installed. A run that needs everything fails. */
  let offline: string | false = false
  let project: EmptyProject

  before(async () => {
    packed = await packAll(root)
    try {
      nodes = fetchNodes()
    } catch (error) {
      if (NEEDS_EVERYTHING) throw error
      offline = `no Node.js from the npm registry: ${error}`
      return
    }
    project = newFolder('project')
    project.write('package.json', '{"private":true,"type":"module"}\n')
    await project.install(ringledger())
  })

  after(() => rmSync(root, { recursive: true, force: true }))

  const newFolder = (name: string, node?: string): EmptyProject =>
    new EmptyProject(join(root, name), nodes, node)

  /** The package with all commands. */
  const ringledger = (): string => {
    return packed.tarballs.find((path) => /^ringledger-\d/.test(basename(path))) ?? ''
  }

  it('contain what the manual offers', async () => {
    const names = packed.tarballs.map((path) =>
      basename(path).replace(/-\d+\.\d+\.\d+(-dev)?\.tgz$/, ''),
    )
    assert.deepEqual(names.sort(), PACKAGES)
    for (const tarball of packed.tarballs) {
      const { stdout } = await runCommand('tar', ['--list', '--gzip', '--file', tarball])
      const files = stdout.trim().split('\n')
      assert.ok(files.includes('package/LICENSE'), `${tarball} has no LICENSE`)
      assert.ok(files.includes('package/README.md'), `${tarball} has no README.md`)
      if (/ringledger-(\d|engine|ledger-cli)/.test(tarball)) {
        const modules = files.filter((file) => file.endsWith('.wasm')).map((file) => basename(file))
        assert.ok(modules.includes('hot-path.wasm'), `${tarball} has no hot-path.wasm`)
      }
      const manifest = await runCommand('tar', ['-xzOf', tarball, 'package/package.json'])
      assert.deepEqual(JSON.parse(manifest.stdout).engines, { node: '>=26.1' })
      assert.doesNotMatch(manifest.stdout, /"private"|workspace:|catalog:/)
      const sources = files
        .filter((file) => !/^package\/examples\/([\w-]+\.ts|.*\.js)$/.test(file))
        // The manual has users copy this project, and compile it.
        .filter((file) => !file.startsWith('package/examples/clients/nodejs-shop/'))
        .filter((file) => /(?<!\.d)\.ts$|\.test\.|testdata/.test(file))
      assert.deepEqual(sources, [], `${tarball} has files that Node.js cannot run`)
    }
  })

  it('reject an old Node.js in every command, and in the install of a clone', async (context) => {
    if (offline !== false) return context.skip(offline)
    const installed = join(project.directory, 'node_modules', 'ringledger')
    for (const name of COMMANDS) {
      const scripts = [installed, packed.checkout].map((folder) => join(folder, 'bin', name))
      for (const command of [project.command(name), ...scripts]) {
        await project.assertRejectsOldNodes(command, '--version')
      }
    }
    await project.assertRejectsOldNodes(join(packed.checkout, 'fast-try.sh'), 'start')
    await project.assertRejectsOldNodes('node', join(packed.checkout, 'scripts/bootstrap.mjs'))
  })

  it('are a library on the oldest supported Node.js, and reject an older one', async (context) => {
    if (offline !== false) return context.skip(offline)
    const program = project.copy('test/pack/library.mjs')
    const { code, stdout, stderr } = await project.type(
      'node',
      [program, await ports()],
      OLDEST_NODE,
    )
    assert.deepEqual([code, stdout, stderr], [0, 'library: done on Node 26.1.0\n', ''])
    for (const entry of ['', '/broker', '/client', '/messaging', '/server']) {
      const old = await project.type('node', ['-e', `import('ringledger${entry}')`], 'node-26.0')
      assert.match(old.stderr, new RegExp(`^Error: ${TOO_OLD}$`, 'm'))
    }
  })

  it('work with the other package managers, and show them their libraries', async (context) => {
    if (offline !== false) return context.skip(offline)
    const listed = await project.type('npm', ['ls', '--all'])
    assert.match(listed.stdout, /ringledger@[\s\S]* commander@/)
    for (const { name, add, run } of MANAGERS) {
      const folder = newFolder(`with-${name}`)
      folder.write('package.json', '{"name":"user","private":true,"type":"module"}\n')
      folder.write('yarn.lock', '')
      const added = await folder.manage(add(ringledger()))
      assert.equal(added.code, 0, added.stdout + added.stderr)
      const program = folder.copy('test/pack/library.mjs')
      const done = await folder.manage([...run, 'node', program, await ports()])
      assert.match(done.stdout, /^library: done/m, `${name}: ${done.stdout}${done.stderr}`)
      const { stdout, stderr } = await folder.manage([...run, 'ledger', '--version'])
      assert.match(stdout, /^\d+\.\d+\.\d+/m, `${name}: ${stdout}${stderr}`)
    }
  })

  it('are the same from a plain `npm pack`', async () => {
    const destination = mkdtempSync(join(root, 'plain-'))
    const args = ['pack', '--silent', '--pack-destination', destination]
    const { code, stderr } = await runCommand('npm', args, { cwd: packed.checkout })
    assert.equal(code, 0, stderr)
    const filesIn = async (tarball: string) => {
      return (await runCommand('tar', ['--list', '--gzip', '--file', tarball])).stdout
        .split('\n')
        .sort()
    }
    const files = await filesIn(ringledger())
    assert.deepEqual(await filesIn(join(destination, basename(ringledger()))), files)
    assert.ok(files.includes('package/node_modules/commander/package.json'))
    assert.ok(
      !files.includes('package/dist/broker/src/service/broker-agent.js'),
      'it is in a bundle',
    )
  })

  it('start in a bundle that leaves them out; one with them says what to do', async (context) => {
    if (offline !== false) return context.skip(offline)
    const program = project.copy('test/pack/library.mjs')
    const bundle = ['esbuild', program, '--bundle', '--platform=node', '--format=esm']
    const whole = await project.manage([...bundle, '--outfile=whole.mjs'])
    assert.equal(whole.code, 0, whole.stderr)
    assert.match(
      (await project.run('whole.mjs', await ports())).stderr,
      /esbuild --external:ringledger/,
    )
    await project.manage([...bundle, '--external:ringledger', '--outfile=right.mjs'])
    const { stdout, stderr } = await project.run('right.mjs', await ports())
    assert.match(stdout, /^library: done/, stderr)
  })

  it('have a README whose links lead somewhere', (context) => {
    if (offline !== false) return context.skip(offline)
    const installed = join(project.directory, 'node_modules', 'ringledger')
    const text = readFileSync(join(installed, 'README.md'), 'utf8')
    const links = [...text.matchAll(/\]\((?!https?:)([^)#]+)/g)].map(([, link = '']) => link)
    assert.ok(links.length > 10)
    assert.deepEqual(
      links.filter((link) => !existsSync(join(installed, link))),
      [],
    )
  })

  it('install the log alone from one tarball', async (context) => {
    if (offline !== false) return context.skip(offline)
    const folder = newFolder('log-alone')
    folder.write('package.json', '{"private":true,"type":"module"}\n')
    await folder.install(packed.tarballs.find((path) => /ringledger-engine-\d/.test(path)) ?? '')
    const text = readFileSync(join(ROOT, ENGINE_GUIDE), 'utf8').match(OPEN_LEDGER)?.[0] ?? ''
    folder.write('program.mjs', text.replace("'ringledger'", "'@ringledger/engine'"))
    const { stdout, stderr } = await folder.run('program.mjs')
    assert.match(stdout, /61 6e 20 65 6e 74 72 79/, stderr)
  })

  it('run a broker from the folder of a clone', async (context) => {
    if (offline !== false) return context.skip(offline)
    const folder = newFolder('from-folder')
    await folder.install(packed.checkout)
    await useCluster(folder, (name) => [folder.command(name)], { nodes: 1 })
  })

  it('the same from a global install', async (context) => {
    if (offline !== false) return context.skip(offline)
    const folder = newFolder('global')
    await folder.install('--global', '--prefix', folder.directory, ringledger())
    await useCluster(folder, (name) => [join(folder.directory, 'bin', name)], { nodes: 1 })
  })

  it('the same with npx alone', async (context) => {
    if (offline !== false) return context.skip(offline)
    const folder = newFolder('npx')
    const npx = ['npx', '--yes', `--package=${ringledger()}`]
    // npx unpacks the package again each time. So the later commands are called where it put them.
    const found = await folder.type('npx', [...npx.slice(1), '--call', 'command -v ringledger'])
    assert.equal(found.code, 0, found.stderr)
    const place = dirname(found.stdout.trim())
    const commandLine = (name: string, verb: string): string[] =>
      verb === 'start' ? [...npx, name] : [join(place, name)]
    await useCluster(folder, commandLine, { nodes: 1 })
  })

  describe('with the engine beside it', () => {
    before(async () => {
      if (offline !== false) return
      await project.install(...packed.tarballs.filter((path) => path !== ringledger()))
    })

    it('have types that a strict TypeScript program accepts', async (context) => {
      if (offline !== false) return context.skip(offline)
      const files = ['consumer.ts', 'consumer.cts'].map((name) => project.copy(`test/pack/${name}`))
      files.push(...documentedPrograms(project, ['README.md', ENGINE_GUIDE]))
      const config = { compilerOptions: { ...STRICT, types: ['node'] }, files }
      project.write('tsconfig.json', JSON.stringify(config))
      const tsc = join(ROOT, 'node_modules', '.bin', 'tsc')
      const checked = await runCommand(tsc, ['--project', project.directory])
      assert.equal(checked.code, 0, checked.stdout)
    })

    it('run: a group of three members, a server and its client', async (context) => {
      if (offline !== false) return context.skip(offline)
      const consumer = project.copy('test/pack/consumer.ts')
      const { code, stdout, stderr } = await project.run(consumer, await ports())
      assert.deepEqual([code, stderr], [0, ''])
      assert.match(stdout, /^consumer: done/)
    })

    it('run in a CommonJS program, and as the documentation shows them', async (context) => {
      if (offline !== false) return context.skip(offline)
      // The README's program needs a cluster, so test/promises runs it.
      const programs = documentedPrograms(project, [ENGINE_GUIDE])
      assert.ok(programs.length >= 2)
      for (const program of [project.copy('test/pack/consumer.cts'), ...programs]) {
        const { code, stdout, stderr } = await project.run(program)
        assert.deepEqual([code, stderr], [0, ''], program)
        assert.match(
          stdout,
          /61 6e 20 65 6e 74 72 79|^undefined blue$/m,
          `${program} prints what it wrote`,
        )
      }
    })

    it('run every example', async (context) => {
      if (offline !== false) return context.skip(offline)
      const examples = readdirSync(join(ROOT, 'examples')).filter((name) => name.endsWith('.ts'))
      assert.ok(examples.length >= 3)
      for (const name of examples.map((example) => project.copy(`examples/${example}`))) {
        const { code, stderr } = await project.run(name)
        assert.equal(code, 0, `${name}: ${stderr}`)
      }
    })

    it('install the ledger command', async (context) => {
      if (offline !== false) return context.skip(offline)
      const alone = 'node_modules/@ringledger/ledger-cli/dist/ledger-cli/bin/ledger.mjs'
      await project.assertRejectsOldNodes('node', alone, '--help')
      const help = await project.run(alone, '--help')
      assert.equal(help.code, 0, help.stderr)
      assert.match(help.stdout, /^Usage: ledger /)
    })
  })
})
