/**
 * The single source of the release version. It is the package's version, plus the commit in a git
 * checkout, because users run clones.
 */
import { existsSync, readFileSync, statSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'

export interface Release {
  readonly version: string
  /** The first digits of the commit; undefined where it is not known. */
  readonly commit: string | undefined
}

const COMMIT_DIGITS = 7
/** Written when a package is built; its files have no git directory. */
const COMMIT_FILE = 'commit.txt'

let known: Release | undefined

export function release(): Release {
  known ??= releaseAt(dirname(fileURLToPath(import.meta.url)))
  return known
}

/** `0.1.0+a89bdad`, or only the version. */
export function releaseText({ version, commit }: Release = release()): string {
  return commit === undefined ? version : `${version}+${commit}`
}

/** The nearest package around a directory decides; all packages have the same version. */
export function releaseAt(start: string): Release {
  for (let directory = start; ; directory = dirname(directory)) {
    const manifest = readText(join(directory, 'package.json'))
    if (manifest !== undefined) {
      const { version } = JSON.parse(manifest) as { version: string }
      return { version, commit: commitAround(start) }
    }
    if (dirname(directory) === directory) return { version: 'unknown', commit: undefined }
  }
}

/**
 * Searches parent directories, but only within the installation: a package may be installed inside
 * an unrelated clone.
 */
function commitAround(start: string): string | undefined {
  for (let directory = start; ; directory = dirname(directory)) {
    const built = readText(join(directory, COMMIT_FILE))
    if (built !== undefined) return built.trim().slice(0, COMMIT_DIGITS) || undefined
    const git = join(directory, '.git')
    if (existsSync(git)) return headOf(git)?.slice(0, COMMIT_DIGITS)
    if (directory.endsWith('node_modules') || dirname(directory) === directory) return undefined
  }
}

/** Without the program git, which servers need not have. */
function headOf(git: string): string | undefined {
  const [, linked] = (statSync(git).isFile() && /^gitdir: (.+)/.exec(readText(git) ?? '')) || []
  const directory = linked === undefined ? git : resolve(dirname(git), linked)
  const shared = join(directory, readText(join(directory, 'commondir'))?.trim() ?? '')
  const head = readText(join(directory, 'HEAD'))?.trim() ?? ''
  const [, name] = /^ref: (.+)$/.exec(head) ?? []
  if (name === undefined) return commitIn(head)
  const loose = readText(join(directory, name)) ?? readText(join(shared, name))
  const packed = readText(join(shared, 'packed-refs')) ?? ''
  const line = packed.split('\n').find((one) => one.endsWith(` ${name}`))
  return commitIn(loose ?? line ?? '')
}

function commitIn(text: string): string | undefined {
  return /^[0-9a-f]{40,64}\b/.exec(text)?.[0]
}

function readText(path: string): string | undefined {
  try {
    return readFileSync(path, 'utf8')
  } catch {
    return undefined
  }
}
