/**
 * Arranges the manual as the site generator expects it: one tree of pages for each language. The
 * site has every file that links lead to from docs/README.md, so no link needs the repository.
 */
import { cpSync, mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { dirname, extname, join } from 'node:path'

export const ROOT = join(import.meta.dirname, '../..')
export const INDEX = 'docs/README.md'
export type Language = 'en' | 'zh'

/** Code is matched too, so that what looks like a link inside it stays as it is. */
const CODE_OR_LINK = /^(`{3,})[\s\S]*?^\1$|`[^`\n]*`|\]\((?![a-z]+:)([^)#\s]+)(#[^)\s]*)?\)/gm
const IMAGE = /\.(png|svg)$/
const ORIGINAL = /\[英文原文\]\(([^)]+)\)/
const UNTRANSLATED = '> 本页尚无中文版，以下是英文原文。'
const HIGHLIGHTED = /^(go|java|js|json|mjs|properties|ts|xml|ya?ml)$/

export function read(path: string): string {
  return readFileSync(join(ROOT, path), 'utf8')
}

const chinesePages = readdirSync(join(ROOT, 'docs/zh-CN')).map((name) => `docs/zh-CN/${name}`)
/** A translation names its original in its first lines. */
export const ORIGINALS = new Map(
  ['README.zh-CN.md', ...chinesePages].map((path) => [
    path,
    join(dirname(path), ORIGINAL.exec(read(path))![1]),
  ]),
)
export const TRANSLATIONS = new Map([...ORIGINALS].map(([chinese, english]) => [english, chinese]))

/** The address of an English file's page in the tree of `language`. */
export function routeOf(path: string, language: Language): string {
  const name = path === INDEX ? 'docs/contents' : path.replace(/\.md$|\/$/, '').replaceAll('.', '-')
  const route = name.startsWith('docs/') ? name.slice('docs'.length) : `/project/${name}`
  return `${language === 'zh' ? '/zh' : ''}${route.toLowerCase()}`
}

/** A folder becomes a list of its files, and a source file a code block. */
function markdownOf(path: string): string {
  if (path.endsWith('.md')) return read(path)
  const head = `---\nsearch: false\n---\n\n# ${path}\n\n`
  if (statSync(join(ROOT, path)).isDirectory()) {
    const files = readdirSync(join(ROOT, path), { withFileTypes: true }).filter((one) =>
      one.isFile(),
    )
    const folder = path.split('/').at(-1)
    return head + files.map(({ name }) => `- [${name}](${folder}/${name})\n`).join('')
  }
  const extension = extname(path).slice(1)
  const fence = '````'
  return `${head}${fence}${HIGHLIGHTED.test(extension) ? extension : ''}\n${read(path)}${fence}\n`
}

/** The page in `language`, with the site's addresses in its links. Adds their files to `linked`. */
function pageOf(path: string, language: Language, linked: Set<string>): string {
  const source = language === 'zh' ? (TRANSLATIONS.get(path) ?? path) : path
  const page = markdownOf(source).replace(CODE_OR_LINK, (code, _fence, link, heading = '') => {
    if (link === undefined) return code
    const target = join(dirname(source), link).replace(/\/$/, '')
    const original = ORIGINALS.get(target)
    linked.add(original ?? target)
    if (IMAGE.test(target)) return `](/${target})`
    if (original !== undefined) return `](${routeOf(original, 'zh')}${heading})`
    // A translation has other headings, and its link to the original must not lead to itself.
    const needsEnglish = TRANSLATIONS.has(target) && (heading !== '' || target === path)
    return `](${routeOf(target, needsEnglish ? 'en' : language)}${heading})`
  })
  const isUntranslated = language === 'zh' && source === path && path.endsWith('.md')
  return isUntranslated ? page.replace(/^# .*/, `$&\n\n${UNTRANSLATED}`) : page
}

/** The Chinese tree has the untranslated pages too, so that its search finds everything. */
export function writePages(directory: string): void {
  const linked = new Set([INDEX, 'README.md'])
  for (const path of linked) {
    if (IMAGE.test(path)) {
      cpSync(join(ROOT, path), join(directory, 'public', path))
      continue
    }
    for (const language of ['en', 'zh'] as const) {
      const file = join(directory, language, `${routeOf(path, 'en')}.md`)
      mkdirSync(dirname(file), { recursive: true })
      writeFileSync(file, pageOf(path, language, linked))
    }
  }
}
