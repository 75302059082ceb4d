/**
 * The public API: the names that the published entry points export. public-names.txt lists each of
 * them, so that no name is published or removed by accident.
 */
import { readFileSync } from 'node:fs'
import { posix } from 'node:path'
import { ROOT } from './sources.ts'
import { syntaxTree } from './syntax.ts'

/** The names that the file at `path` exports, including those of `export *`. */
export function exportedNames(path: string, read = readSource): string[] {
  return syntaxTree(read(path)).program.body.flatMap(
    ({ type, source, specifiers, declaration }) => {
      if (type === 'ExportAllDeclaration') {
        return exportedNames(posix.join(posix.dirname(path), source.value), read)
      }
      if (type !== 'ExportNamedDeclaration') return []
      if (!declaration) return specifiers.map(({ exported }) => exported.name)
      return (declaration.declarations ?? [declaration]).map(({ id }) => id.name)
    },
  )
}

/** `list` has the names after each entry point: `engine:`, or `ledger-cli/client:` for a folder. */
export function nameProblems(list: string): string[] {
  return [...list.matchAll(/^([\w-]+)(\/\w+)?:([^:]*)$/gm)].flatMap(([, name, folder, names]) => {
    const path = `packages/${name}/src${folder ?? ''}/index.ts`
    const [listed, exported] = [new Set(names.trim().split(/\s+/)), new Set(exportedNames(path))]
    return [
      ...[...listed.difference(exported)].map((one) => `${path}: ${one} is no longer exported`),
      ...[...exported.difference(listed)].map((one) => `${path}: ${one} is not listed`),
    ]
  })
}

function readSource(path: string): string {
  return readFileSync(`${ROOT}/${path}`, 'utf8')
}
