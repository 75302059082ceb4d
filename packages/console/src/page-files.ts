/**
 * Serves the files of the console's page. In a checkout, TypeScript types are stripped at a file's
 * first request; an installed package contains JavaScript. Library names in imports are rewritten
 * to URL paths.
 */
import { readdirSync, readFileSync } from 'node:fs'
import { stripTypeScriptTypes } from 'node:module'
import { extname, sep } from 'node:path'

export interface PageFile {
  readonly type: string
  readonly text: string
}

/** An installed package has the page in JavaScript. */
const IS_BUILT = import.meta.url.endsWith('.js')
const PAGE = new URL('../page/', import.meta.url)
const HEAD_END = '</head>'
const NAME = /^(views\/)?[a-z][a-z-]*\.(html|css|ts)$/
const TYPES: Readonly<Record<string, string>> = {
  '.html': 'text/html; charset=utf-8',
  '.css': 'text/css; charset=utf-8',
  '.ts': 'text/javascript; charset=utf-8',
  '.js': 'text/javascript; charset=utf-8',
}

/** For each library, the file name that is served and the module that provides it. */
const LIBRARIES: Readonly<Record<string, readonly [string, string]>> = {
  preact: ['preact.js', 'preact'],
  'preact/hooks': ['preact-hooks.js', 'preact/hooks'],
  htm: ['htm.js', 'htm'],
  uplot: ['uplot.js', 'uplot/dist/uPlot.esm.js'],
  'uplot/style': ['uplot.css', 'uplot/dist/uPlot.min.css'],
}

const cache = new Map<string, PageFile>()

/** Undefined: there is no such file. */
export function pageFile(name: string): PageFile | undefined {
  if (!NAME.test(name)) return undefined
  return cached(`page/${name}`, () => {
    if (name === 'index.html')
      return readFileSync(new URL(name, PAGE), 'utf8').replace(HEAD_END, preloads)
    if (!name.endsWith('.ts')) return readFileSync(new URL(name, PAGE), 'utf8')
    const file = IS_BUILT ? name.replace(/ts$/, 'js') : name
    const text = readFileSync(new URL(file, PAGE), 'utf8')
    return withPaths(IS_BUILT ? text : withoutTypes(text))
  })
}

/**
 * Fills the cache, so that the first visitor does not wait. A checkout would have to load the
 * TypeScript compiler for that, just when the brokers of the quick start need the CPU.
 */
export function prepareFiles(): void {
  if (!IS_BUILT) return
  for (const name of ['index.html', 'style.css', ...moduleNames()]) pageFile(name)
  for (const [served] of Object.values(LIBRARIES)) libraryFile(served)
}

function moduleNames(): string[] {
  return readdirSync(PAGE, { recursive: true, encoding: 'utf8' })
    .map((file) => file.replace(sep, '/').replace(/js$/, 'ts'))
    .filter((file) => file.endsWith('.ts') && NAME.test(file))
}

/** Preloads all modules in parallel, instead of one import level at a time. */
function preloads(headEnd: string): string {
  const modules = moduleNames().map((file) => `/page/${file}`)
  const libraries = Object.values(LIBRARIES).map(([served]) => `/library/${served}`)
  return [...modules, ...libraries.filter((path) => path.endsWith('.js'))]
    .map((path) => `  <link rel="modulepreload" href="${path}">\n`)
    .concat(headEnd)
    .join('  ')
}

export function libraryFile(name: string): PageFile | undefined {
  const found = Object.values(LIBRARIES).find(([served]) => served === name)
  if (found === undefined) return undefined
  return cached(`library/${name}`, () => {
    const text = readFileSync(new URL(import.meta.resolve(found[1])), 'utf8')
    return withPaths(text.replace(/\/\/# sourceMappingURL=.*/, ''))
  })
}

function cached(path: string, read: () => string): PageFile | undefined {
  const known = cache.get(path)
  if (known !== undefined) return known
  try {
    const file = { type: TYPES[extname(path)] ?? 'text/plain', text: read() }
    cache.set(path, file)
    return file
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined
    throw error
  }
}

function withPaths(text: string): string {
  return text.replace(
    /(\bfrom\s*|\bimport\s*)(["'])([a-z][\w/-]*)\2/g,
    (whole, before, _, name) => {
      const library = LIBRARIES[name]
      return library === undefined ? whole : `${before}'/library/${library[0]}'`
    },
  )
}

/** Suppresses Node's warning that the function is experimental, which is irrelevant to users. */
function withoutTypes(text: string): string {
  const { emitWarning } = process
  process.emitWarning = () => {}
  try {
    return stripTypeScriptTypes(text)
  } finally {
    process.emitWarning = emitWarning
  }
}
