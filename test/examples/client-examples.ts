/** Builds the programs of the client guides, examples/clients, in the cache of the test tools. */
import assert from 'node:assert/strict'
import { copyFileSync, readFileSync, writeFileSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import type { Program } from '../harness/client-driver.ts'
import { goProgram } from '../harness/tools.ts'
import { ProgramCache } from '../support/program-cache.ts'
import { ROOT } from '../support/run-command.ts'

export const JAVA_EXAMPLES = [
  'java',
  'spring',
  'spring-cloud-stream',
  'grpc',
  'spring-grpc',
] as const

const ORDERED = ['received created', 'received paid', 'received shipped']
const UNORDERED = ['hello', 'flaky', 'delayed', 'committed'].map((body) => `received ${body}`)
export const CACHE: ProgramCache = new ProgramCache('ringledger-test', 8 * 60_000)
const SMALL_JVM: readonly string[] = ['-Xmx192m', '-XX:+UseSerialGC', '-XX:TieredStopAtLevel=1']

export function exampleDirectory(name: string): string {
  return join(ROOT, 'examples', 'clients', name)
}

/** The commands that prepare the cluster for a guide's program. */
export function adminCommandsOf(guide: string): string[] {
  return guide.match(/^bin\/mqadmin .*$/gm) ?? []
}

export function guideOf(name: string): string {
  return readFileSync(join(ROOT, 'docs', 'develop', `${name}.md`), 'utf8')
}

/** Every program prints the same lines. `output` is shown if it has not. */
export function assertAllReceived(lines: readonly string[], output: string): void {
  const received = lines.filter((line) => line.startsWith('received '))
  assert.deepEqual(received.toSorted(), [...ORDERED, ...UNORDERED].sort(), output)
  assert.deepEqual(
    received.filter((line) => ORDERED.includes(line)),
    ORDERED,
  )
  assert.ok(lines.includes('failed flaky'), output)
}

/** `home` is where the client writes its logs. */
export function javaExample(name: string, home: string, sources = exampleDirectory(name)): Program {
  const pom = join(exampleDirectory(name), 'pom.xml')
  return javaProgram(name, pom, join(sources, 'Example.java'), home)
}

/** Gives the Java guide or its program other topics and groups, and a delay that 4.x has. */
export function forJava4(text: string): string {
  return text
    .replace(/\bJava(?=Events|Orders)|\bjava(?=-)/g, '$&4')
    .replace(/setDeliverTimeMs\(.*\)/, 'setDelayTimeLevel(1)')
}

/** The program of the Java guide with the client 4.5.2. */
export function java4Example(home: string): Program {
  const source = join(exampleDirectory('java'), 'Example.java')
  const adapted = CACHE.once('example-source-java-4', [source, import.meta.filename], (made) => {
    writeFileSync(join(made, 'Example.java'), forJava4(readFileSync(source, 'utf8')))
  })
  const pom = join(ROOT, 'test/clients/java/rocketmq-4.5.2/pom.xml')
  const { command, args } = javaProgram('java-4', pom, join(adapted, 'Example.java'), home)
  // Its Netty is older than Java's modules.
  const opens = ['java.nio', 'sun.nio.ch'].map((one) => `--add-opens=java.base/${one}=ALL-UNNAMED`)
  return { command, args: [...opens, ...args] }
}

function javaProgram(name: string, pom: string, source: string, home: string): Program {
  const jars = CACHE.jars(`example-jars-${name}`, pom)
  const classes = CACHE.once(`example-${name}`, [pom, source, import.meta.filename], (made) => {
    // The binder needs a Spring that cannot read newer class files.
    const release = name === 'spring-cloud-stream' ? '21' : '25'
    CACHE.run('javac', ['--release', release, '-cp', join(jars, '*'), '-d', made, source], made)
  })
  const path = [classes, join(jars, '*')].join(delimiter)
  const args = [...SMALL_JVM, `-Duser.home=${home}`, '-cp', path, 'example.Example']
  return { command: 'java', args }
}

/** Runs a copy, because a module finds its packages only beside itself. */
export function nodeExample(home: string, sources = exampleDirectory('nodejs')): Program {
  const [list, source] = ['package.json', 'main.js'].map((name) => join(sources, name)) as [
    string,
    string,
  ]
  const directory = CACHE.once('example-nodejs', [list, source], (made) => {
    copyFileSync(list, join(made, 'package.json'))
    copyFileSync(source, join(made, 'main.js'))
    CACHE.run('npm', ['install', '--silent', '--ignore-scripts'], made)
  })
  return { command: process.execPath, args: [join(directory, 'main.js')], env: { HOME: home } }
}

export function goExample(sources = exampleDirectory('go')): Program {
  return { command: goProgram(sources, ['go.mod', 'go.sum', 'main.go']), args: [] }
}
