import assert from 'node:assert/strict'
import { readdirSync, readFileSync } from 'node:fs'
import { posix } from 'node:path'
import { test } from 'node:test'
import { BANS, banProblems, HOT_FILES } from './bans.ts'
import { CHAINED_FOLDERS } from './folders.ts'
import { PURE } from './layers.ts'
import {
  longFunctions,
  MANY_FILE_LINES,
  MANY_FOLDER_FILES,
  shapeProblems,
  shapeRemarks,
} from './shape.ts'
import { isTest, ROOT, type SourceFile, sourceFiles } from './sources.ts'
import { scan } from './syntax.ts'

const files = sourceFiles()

function sample(path: string, text: string): SourceFile {
  return { path, text, ...scan(text) }
}

test('nothing that the conventions ban', () => {
  assert.deepEqual(files.flatMap(banProblems), [])
})

test('every rule applies to at least one file', () => {
  const appliesNowhere = (applies) => !files.some(({ path }) => applies(path))
  const starts = [...HOT_FILES, ...CHAINED_FOLDERS, PURE]
  const unused = [
    ...starts.filter((start) => appliesNowhere((path) => path.startsWith(start))),
    ...BANS.filter(({ where }) => where && appliesNowhere(where)).map(({ name }) => name),
  ]
  assert.deepEqual(unused, [], 'a file was moved: update the rule')
})

test('lines and functions are short enough to be read', (t) => {
  assert.deepEqual(files.flatMap(shapeProblems), [])
  for (const remark of shapeRemarks(files)) t.diagnostic(`remark: ${remark}: one job each?`)
})

test('long files and crowded folders are remarked on', () => {
  const long = sample('bench/a.ts', '\n'.repeat(MANY_FILE_LINES + 1))
  const many = Array.from({ length: MANY_FOLDER_FILES + 1 }, (_, n) =>
    sample(`packages/a/${n}.ts`, ''),
  )
  assert.deepEqual(shapeRemarks([long, ...many]), [
    `bench/a.ts has ${MANY_FILE_LINES + 1} lines`,
    `packages/a has ${MANY_FOLDER_FILES + 1} files`,
  ])
  assert.deepEqual(shapeRemarks(many.slice(1)), [])
})

test('file names are in kebab case', () => {
  const bad = files.filter(({ path }) => !/^[a-z0-9]+([.-][a-z0-9]+)*$/.test(posix.basename(path)))
  assert.deepEqual(
    bad.map(({ path }) => path),
    [],
  )
})

test('every source file of a package is used', () => {
  const used = new Set(files.flatMap(usesOf))
  const entryPoints = new Set(readdirSync(`${ROOT}/packages`).flatMap(entryPointsOf))
  const entry = /\/(index|internal)\.ts$|\.worker\.ts$/
  const isEntry = (path) => entryPoints.has(path) || entry.test(path)
  const dead = files
    .map(({ path }) => path)
    .filter((path) => /^packages\/[^/]+\/src\//.test(path))
    .filter((path) => !isTest(path) && !isEntry(path) && !used.has(path))
  assert.deepEqual(dead, [], 'import them or delete them')
})

/** The files under whose names a package is imported. */
function entryPointsOf(directory: string): string[] {
  const path = `${ROOT}/packages/${directory}/package.json`
  const { exports } = JSON.parse(readFileSync(path, 'utf8'))
  return Object.values<string>(exports).map((file) => posix.join('packages', directory, file))
}

/**
 * Files that this one needs. A unit test alone keeps nothing alive, unless it is a helper of tests.
 */
function usesOf(file: SourceFile): string[] {
  const home = posix.dirname(file.path)
  const tested = /(sample|fake)[^/]*\.test\.ts$/.test(file.path)
    ? ''
    : file.path.replace(/(\.slow|\.integration)?\.test\.ts$/, '.ts')
  const imported = file.imports
    .filter(({ specifier }) => specifier.startsWith('.'))
    .map(({ specifier }) => posix.join(home, specifier))
    .filter((path) => path !== tested)
  // Launchers name their command by a relative path.
  const launched = /^packages\/[^/]+\/bin\//.test(file.path)
    ? [...file.text.matchAll(/'(\.\.\/src\/[\w/-]+\.ts)'/g)].map((match) => match[1]!)
    : []
  return [...imported, ...launched.map((path) => posix.join(home, path))]
}

test('the bans find what they ban, in code only', () => {
  const say = (path: string, text: string) => banProblems(sample(path, text)).join('\n')
  const hot = 'packages/ring/src/spsc-ring.ts'
  assert.match(say(hot, 'const a = JSON.parse(b)'), /:1: JSON.parse on the hot path; use read/)
  assert.equal(say('packages/cli/src/a.ts', 'const a = JSON.parse(b)'), '')
  assert.equal(say(hot, "// JSON.parse(b)\nconst a = 'JSON.parse(b)'"), '')
  assert.match(
    say('packages/io/src/a.ts', '\nAtomics.wait(a, 0, 0)'),
    /:2: Atomics.wait; use Doorbell/,
  )
  assert.equal(say(hot, 'Atomics.wait(a, 0, 0)'), '')
  const timer = 'setTimeout'
  const sleep = `await new Promise((resolve) => ${timer}(resolve, 10))`
  assert.match(say('packages/io/src/a.test.ts', sleep), /sleep in a test/)
  assert.match(say('test/a.ts', `import { ${timer} } from 'node:${'timers'}/promises'`), /sleep in/)
  assert.match(say('packages/io/src/a.ts', 'console.log(1)'), /the log function/)
  assert.equal(say('packages/cli/src/a.ts', 'console.log(1)'), '')
  assert.match(say('bench/a.ts', `// ${'TO' + 'DO'}: later`), /open an issue/)
  assert.match(say('bench/a.ts', 'export enum A {}'), /as const/)
  assert.match(say('bench/a.ts', 'export default 1'), /named export/)
})

test('words are blanked and code is kept', () => {
  const { code } = scan("a('x{') // {\nb(`y${c({ d: '}' })}z`) /* } */\ne(/[/'{]/g) / f")
  assert.equal(code.replace(/ +/g, ' '), 'a( ) \nb( c({ d: }) ) \ne( ) / f'.replace(/ +/g, ' '))
})

test('long functions, methods and callbacks are found, long classes are not', () => {
  const body = (indent: string) => `${indent}x()\n`.repeat(70)
  const long = (first: string, indent: string) => `${first}\n${body(`${indent}  `)}${indent}}`
  const sizes = (text: string) => longFunctions(sample('a.ts', text)).map(({ size }) => size)
  assert.deepEqual(sizes(long('export function f(a: string): void {', '')), [72])
  assert.deepEqual(sizes(`class A {\n${long('  #m(): void {', '  ')}\n}`), [72])
  assert.deepEqual(sizes(`${long("test('x', () => {", '')})`), [72])
  assert.deepEqual(sizes(`${long('const f = async () => {', '')}`), [72])
  assert.deepEqual(sizes(long('class A {', '')), [])
  assert.deepEqual(sizes(long('function f(\n  a: string,\n): void {', '')), [74])
})
