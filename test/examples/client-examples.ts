/** Builds the programs of the client guides, examples/clients, in the cache of the test tools. */
import { delimiter, join } from 'node:path'
import type { Program } from '../harness/client-driver.ts'
import { goProgram } from '../harness/tools.ts'
import { ProgramCache } from '../support/program-cache.ts'
import { ROOT } from '../support/run-command.ts'

export const JAVA_EXAMPLES = ['java', 'spring', 'grpc'] as const

const CACHE = new ProgramCache('ringledger-test', 8 * 60_000)
const SMALL_JVM: readonly string[] = ['-Xmx192m', '-XX:+UseSerialGC', '-XX:TieredStopAtLevel=1']

export function exampleDirectory(name: string): string {
  return join(ROOT, 'examples', 'clients', name)
}

/** `home` is where the client writes its logs. */
export function javaExample(name: string, home: string): Program {
  const directory = exampleDirectory(name)
  const pom = join(directory, 'pom.xml')
  const source = join(directory, 'Example.java')
  const jars = CACHE.jars(`example-jars-${name}`, pom)
  const classes = CACHE.once(`example-${name}`, [pom, source], (made) => {
    CACHE.run('javac', ['-cp', join(jars, '*'), '-d', made, source], made)
  })
  const path = [classes, join(jars, '*')].join(delimiter)
  const args = [...SMALL_JVM, `-Duser.home=${home}`, '-cp', path, 'example.Example']
  return { command: 'java', args }
}

export function goExample(): Program {
  return { command: goProgram(exampleDirectory('go'), ['go.mod', 'go.sum', 'main.go']), args: [] }
}
