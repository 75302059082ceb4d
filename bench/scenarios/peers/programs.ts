/**
 * Downloads and builds the systems to compare with, through Maven, npm and the Go proxy. They are
 * kept in ~/.cache/ringledger-bench and built again only when their sources change.
 */
import { copyFileSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { ProgramCache } from '../../../test/support/program-cache.ts'

const LIMIT_MS = 10 * 60_000
const CACHE = new ProgramCache('ringledger-bench', LIMIT_MS)

export type ApacheVersion = '5.4.0' | '5.5.0'

/** The class path with Apache's broker and name server. @throws Error without java or mvn. */
export function apacheClassPath(version: ApacheVersion): string {
  const pom = join(directoryOf('./apache/'), 'pom.xml')
  return join(CACHE.jars(`apache-${version}`, pom, [`-Drocketmq.version=${version}`]), '*')
}

/** @throws Error without java or mvn. */
export function elasticMqClassPath(): string {
  return join(CACHE.jars('elasticmq', join(directoryOf('./elasticmq/'), 'pom.xml')), '*')
}

/** The path of the built program in that folder of peers. @throws Error without go. */
export function goProgram(name: 'nats' | 'hashicorp-raft'): string {
  const source = directoryOf(`./${name}/`)
  const directory = CACHE.once(name, sourcesIn(source), (made) => {
    CACHE.run('go', ['build', '-o', join(made, `${name}-peer`), '.'], source)
  })
  return join(directory, `${name}-peer`)
}

/** The directory in which the npm packages of that folder of peers are installed. */
export function nodeModules(name: 'node-clients' | 'job-queues'): string {
  const list = join(directoryOf(`./${name}/`), 'package.json')
  return CACHE.once(name, [list], (made) => {
    copyFileSync(list, join(made, 'package.json'))
    CACHE.run('npm', ['install', '--silent', '--ignore-scripts'], made)
  })
}

function directoryOf(relative: string): string {
  return fileURLToPath(new URL(relative, import.meta.url))
}

function sourcesIn(directory: string): string[] {
  const names = readdirSync(directory).filter((name) => /\.(go|mod|sum)$/.test(name))
  return names.sort().map((name) => join(directory, name))
}
