/** Unmodified SQS clients, each with a small application. */
import { copyFileSync, readFileSync } from 'node:fs'
import { delimiter, join, resolve } from 'node:path'
import type { Program } from '../harness/client-driver.ts'
import { goProgram } from '../harness/tools.ts'
import { ProgramCache } from '../support/program-cache.ts'

const HERE = import.meta.dirname
const CACHE = new ProgramCache('ringledger-test', 8 * 60_000)

/** The folder of async-aws/illuminate-queue. Debian has Laravel's queue, but no SQS driver for it. */
export const LARAVEL_SQS_DRIVER: string | undefined = process.env.LARAVEL_SQS_DRIVER

/** The programs of docs/develop/sqs.md, in the order in which they pass a message on. */
export function guidePrograms(): { language: 'sh' | 'python' | 'php'; code: string }[] {
  const guide = readFileSync(join(HERE, '../../docs/develop/sqs.md'), 'utf8')
  return (['sh', 'python', 'php'] as const).map((language) => {
    const [, rest = ''] = guide.split(`\`\`\`${language}\n`)
    return { language, code: rest.slice(0, rest.indexOf('```')) }
  })
}

/** `file` may be an absolute path. */
export function python(file: string, ...args: string[]): Program {
  const list = join(HERE, 'python', 'requirements.txt')
  const PYTHONPATH = CACHE.once('sqs-python', [list], (made) => {
    CACHE.run('python3', ['-m', 'pip', 'install', '--quiet', '--target', made, '-r', list], made)
  })
  // No bytecode is left in the checkout, and no package of the host precedes these.
  const options = ['-B', '-S']
  return {
    command: 'python3',
    args: [...options, resolve(HERE, 'python', file), ...args],
    env: { PYTHONPATH },
  }
}

/** `file` may be an absolute path. */
export function php(file: string, ...args: string[]): Program {
  return { command: 'php', args: [resolve(HERE, 'php', file), ...args] }
}

export function node(file: string, queue: string): Program {
  const list = join(HERE, 'node', 'package.json')
  const modules = CACHE.once('sqs-node', [list], (made) => {
    copyFileSync(list, join(made, 'package.json'))
    CACHE.run('npm', ['install', '--silent', '--ignore-scripts'], made)
  })
  return { command: process.execPath, args: [join(HERE, 'node', file), modules, queue] }
}

export function go(trustPath: string, queue: string): Program {
  const command = goProgram(join(HERE, 'go-sdk'), ['go.mod', 'go.sum', 'main.go'])
  return { command, args: [queue], env: { SSL_CERT_FILE: trustPath } }
}

/** `trustStore` has the password `changeit`. */
export function spring(trustStore: string, ...queues: string[]): Program {
  const [pom = '', source = ''] = ['pom.xml', 'SpringJobs.java'].map((file) => {
    return join(HERE, 'spring', file)
  })
  const jars = join(CACHE.jars('jars-sqs-spring', pom), '*')
  const classes = CACHE.once('SpringJobs', [pom, source], (made) => {
    CACHE.run('javac', ['-nowarn', '-d', made, '-cp', jars, source], made)
  })
  const options = [
    ...['-Xmx192m', '-XX:+UseSerialGC', '-XX:TieredStopAtLevel=1'],
    ...[`-Djavax.net.ssl.trustStore=${trustStore}`, '-Djavax.net.ssl.trustStorePassword=changeit'],
  ]
  const path = [classes, jars].join(delimiter)
  return { command: 'java', args: [...options, '-cp', path, 'SpringJobs', ...queues] }
}
