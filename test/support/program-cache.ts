/**
 * Programs that tests need, fetched or built once for the same sources. A directory of the cache is
 * complete or not there, even if two processes make it at the same time.
 */
import { spawnSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { existsSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync } from 'node:fs'
import { homedir } from 'node:os'
import { basename, dirname, join, resolve } from 'node:path'

export class ProgramCache {
  readonly #directory: string
  readonly #limitMs: number

  /**
   * The cache is in `~/.cache/<name>`, or in `name` if that is an absolute path. No fetch or build
   * may take longer than `limitMs`.
   */
  constructor(name: string, limitMs: number) {
    this.#directory = resolve(homedir(), '.cache', name)
    this.#limitMs = limitMs
  }

  /** Returns a directory that `make` filled, once for the same content of `sources`. */
  once(name: string, sources: readonly string[], make: (made: string) => void): string {
    const hash = createHash('sha256')
    for (const source of sources) hash.update(`${basename(source)}\0`).update(readFileSync(source))
    const directory = join(this.#directory, `${name}-${hash.digest('hex').slice(0, 16)}`)
    if (existsSync(directory)) return directory
    mkdirSync(this.#directory, { recursive: true })
    const made = mkdtempSync(join(this.#directory, 'new-'))
    try {
      make(made)
      renameSync(made, directory)
    } catch (error) {
      rmSync(made, { recursive: true, force: true })
      if (!existsSync(directory)) throw error
    }
    return directory
  }

  /** Returns a directory with the dependencies of a Maven project. */
  jars(name: string, pom: string, options: readonly string[] = []): string {
    return this.once(name, [pom], (made) => {
      const copy = ['-q', '-B', 'dependency:copy-dependencies', `-DoutputDirectory=${made}`]
      this.run('mvn', [...copy, ...options], dirname(pom))
    })
  }

  /**
   * Runs a command to its end.
   * @throws Error with its output when it fails
   */
  run(command: string, args: readonly string[], cwd: string): void {
    const options = { cwd, encoding: 'utf8', timeout: this.#limitMs } as const
    const { status, stdout, stderr, error } = spawnSync(command, args, options)
    if (status === 0) return
    throw new Error(`${command} ${args.join(' ')}: ${error?.message ?? `${stdout}${stderr}`}`)
  }
}
