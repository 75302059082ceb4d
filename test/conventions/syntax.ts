/** Parses sources for these tests. TypeScript 7 has no stable syntax tree for JavaScript yet. */
import { parse } from '@babel/parser'

export interface Import {
  readonly specifier: string
  readonly line: number
  /** Removed by type stripping: nothing of the other file runs. */
  readonly typeOnly: boolean
}

export interface Scanned {
  /** Same length and lines as the text; comments, strings and regular expressions are spaces. */
  readonly code: string
  /** Like `code`, but strings and regular expressions are kept. */
  readonly uncommented: string
  /** Static and dynamic imports, re-exports and worker entry files. */
  readonly imports: readonly Import[]
}

export function syntaxTree(text: string) {
  const options = { errorRecovery: true, attachComment: false, createImportExpressions: true }
  return parse(text, {
    ...options,
    sourceType: 'module',
    plugins: ['typescript', 'decorators-legacy'],
  })
}

/** `node` and all nodes below it, parents first. */
export function nodesOf(node, found = []) {
  if (!Array.isArray(node)) found.push(node)
  for (const child of Object.values(node)) {
    if (child?.type !== undefined || Array.isArray(child)) nodesOf(child, found)
  }
  return found
}

export function scan(text: string): Scanned {
  const { program, comments } = syntaxTree(text)
  const nodes = nodesOf(program)
  const uncommented = erase(text, comments)
  const code = erase(uncommented, nodes.flatMap(literalRange))
  return { code, uncommented, imports: nodes.flatMap(importOf) }
}

function erase(text: string, ranges: { start: number; end: number }[]): string {
  let result = ''
  for (const { start, end } of ranges.sort((left, right) => left.start - right.start)) {
    result += text.slice(result.length, start) + text.slice(start, end).replace(/[^\n]/g, ' ')
  }
  return result + text.slice(result.length)
}

/** With the quotes, and with the delimiters of a template's interpolations. */
function literalRange({ type, start, end, tail }) {
  if (type === 'TemplateElement') return [{ start: start - 1, end: end + (tail ? 1 : 2) }]
  return /^(String|RegExp|Directive)Literal$/.test(type) ? [{ start, end }] : []
}

function importOf(node): Import[] {
  const isTypeImport = node.type === 'TSImportType'
  const specifier = node.source?.value ?? workerEntry(node)
  if (specifier === undefined) return []
  const isType = ({ importKind, exportKind }) => (importKind ?? exportKind) === 'type'
  const hasOnlyTypes = node.specifiers?.length > 0 && node.specifiers.every(isType)
  const typeOnly = isTypeImport || isType(node) || hasOnlyTypes
  return [{ specifier, line: node.loc.start.line, typeOnly }]
}

/** The file of `new URL(file, import.meta.url)` or `workerUrl(file, import.meta.url)`. */
function workerEntry({ callee, arguments: args }): string | undefined {
  if (callee?.name !== 'URL' && callee?.name !== 'workerUrl') return undefined
  const [file, base] = args
  const isRelative = base?.object?.type === 'MetaProperty' && /^\..+\.ts$/.test(file.value)
  return isRelative ? file.value : undefined
}
