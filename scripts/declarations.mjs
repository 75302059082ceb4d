/** Writes the declarations of a package's libraries, and of no file that they do not refer to. */
import { execFile } from 'node:child_process'
import { mkdirSync, mkdtempDisposableSync, readFileSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join, relative } from 'node:path'
import { promisify } from 'node:util'
import { PACKAGES, ROOT } from './published.mjs'

const IMPORT = /(\bfrom |\bimport\(|^import )(['"])([^'"]+)\2/gm
/** The declarations use Buffer and sockets, and a program may have set `types: []`. */
const NODE_TYPES = '/// <reference types="node" />\n'

export async function writeDeclarations({ libraries, commonJs }, sources, dist) {
  using compiled = mkdtempDisposableSync(join(tmpdir(), 'ringledger-build-'))
  await compile([...libraries, ...commonJs], sources, compiled.path)
  for (const [entries, kind] of [
    [[...libraries, ...commonJs], ''],
    [commonJs, 'c'],
  ]) {
    // The set grows while it is visited.
    const needed = new Set(entries)
    for (const file of needed) {
      const text = readFileSync(join(compiled.path, file.replace(/ts$/, 'd.ts')), 'utf8')
      const linked = text.replace(IMPORT, (whole, before, quote, name) => {
        const target = sourceOf(name, file, sources)
        if (target === undefined) return whole
        needed.add(target)
        const path = relative(dirname(file), target).replace(/ts$/, `${kind}js`)
        return `${before}${quote}${path.startsWith('.') ? path : `./${path}`}${quote}`
      })
      const path = join(dist, file.replace(/ts$/, `d.${kind}ts`))
      mkdirSync(dirname(path), { recursive: true })
      writeFileSync(path, entries.includes(file) ? NODE_TYPES + linked : linked)
    }
  }
}

/** The path below `packages` of what `file` imports as `name`; undefined for a library. */
function sourceOf(name, file, sources) {
  if (name.startsWith('.')) return join(dirname(file), name)
  return sources[name] && relative(PACKAGES, sources[name][0])
}

/** Checks no types: whoever installs from a git URL waits for this, and cannot correct them. */
async function compile(entries, sources, directory) {
  const compilerOptions = {
    rootDir: PACKAGES,
    outDir: directory,
    emitDeclarationOnly: true,
    noCheck: true,
    paths: sources,
    typeRoots: [join(ROOT, 'node_modules', '@types')],
  }
  const files = entries.map((entry) => join(PACKAGES, entry))
  const path = join(directory, 'tsconfig.json')
  const config = { extends: join(ROOT, 'tsconfig.base.json'), compilerOptions, files }
  writeFileSync(path, JSON.stringify(config))
  await promisify(execFile)(join(ROOT, 'node_modules', '.bin', 'tsc'), ['-p', path])
}
