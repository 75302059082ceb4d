/**
 * The site's navigation, which is docs/README.md or its translation: each heading is a section,
 * and each table row or labelled list item a group within it.
 */
import { dirname, join } from 'node:path'
import { INDEX, type Language, ORIGINALS, read, routeOf, TRANSLATIONS } from './pages.ts'

const LINK = /\[([^\]]+)\]\(([^)#]+\.md)(?:#[^)]*)?\)/g
const GROUP_LABEL = /^(?:\| ([^|[]+) \||- ([^:：[]+)[:：])/

/** Names such as gRPC and `mqadmin` keep their first letter. */
function capitalized(text: string): string {
  return text.replace(/^[a-z](?![A-Z])/, (first) => first.toUpperCase()).replaceAll('`', '')
}

function linksIn(line: string, index: string, language: Language) {
  return [...line.matchAll(LINK)].flatMap(([, text, target]) => {
    const path = join(dirname(index), target)
    const original = ORIGINALS.get(path) ?? path
    if (original === INDEX) return []
    const title = text.endsWith('.md') ? /^# (.*)/.exec(read(path))![1] : text
    return { text: capitalized(title), link: routeOf(original, language) }
  })
}

export function sidebarOf(language: Language): object[] {
  const index = language === 'zh' ? TRANSLATIONS.get(INDEX)! : INDEX
  return read(index)
    .split('\n')
    .flatMap((line): object[] => {
      if (line.startsWith('## ')) return [{ sectionHeaderText: line.slice(3) }]
      const items = linksIn(line, index, language)
      const [, row, label = row] = GROUP_LABEL.exec(line) ?? []
      if (label === undefined || items.length === 0) return items
      return [{ text: capitalized(label), items, collapsible: true, collapsed: true }]
    })
}
