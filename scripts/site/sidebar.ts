/**
 * The site's navigation, which is docs/README.md: each heading is a section, and each table row or
 * labelled list item a group within it.
 */
import { dirname, join } from 'node:path'
import { INDEX, type Language, read, routeOf, TRANSLATIONS } from './pages.ts'

const LINK = /\[([^\]]+)\]\(([^)#]+\.md)(?:#[^)]*)?\)/g
const GROUP_LABEL = /^(?:\| ([^|[]+) \||- ([^:[]+):)/
const CHINESE_PAGES = new Set(TRANSLATIONS.values())

/** A label that is missing here stays English. */
const CHINESE_LABELS: Readonly<Record<string, string>> = {
  Concepts: '概念',
  Developing: '开发',
  Operating: '运维',
  Reference: '参考',
  Internals: '内部实现',
  'Client guides': '客户端指南',
  deploy: '部署',
  maintain: '维护',
  'migrate from Apache RocketMQ': '从 Apache RocketMQ 迁移',
  upgrade: '升级',
  'stay available': '高可用',
  scale: '扩容',
  secure: '安全',
  'serve gRPC': 'gRPC 服务',
  monitor: '监控',
  troubleshoot: '故障排查',
  Settings: '配置项',
  Commands: '命令',
  Codes: '代码表',
  Formats: '格式',
  Scenarios: '场景',
  runtime: '运行时',
  consensus: '共识',
  migration: '迁移',
  testing: '测试',
}

/** Names such as gRPC and `mqadmin` keep their first letter. */
function capitalized(text: string): string {
  return text.replace(/^[a-z](?![A-Z])/, (first) => first.toUpperCase()).replaceAll('`', '')
}

function labelOf(label: string, language: Language): string {
  return (language === 'zh' && CHINESE_LABELS[label]) || capitalized(label)
}

function linksIn(line: string, language: Language) {
  return [...line.matchAll(LINK)].flatMap(([, text, target]) => {
    const path = join(dirname(INDEX), target)
    if (CHINESE_PAGES.has(path)) return []
    const translation = language === 'zh' ? TRANSLATIONS.get(path) : undefined
    const isTitled = translation !== undefined || text.endsWith('.md')
    const title = isTitled ? /^# (.*)/.exec(read(translation ?? path))![1] : text
    return { text: capitalized(title), link: routeOf(path, language) }
  })
}

export function sidebarOf(language: Language): object[] {
  return read(INDEX)
    .split('\n')
    .flatMap((line): object[] => {
      if (line.startsWith('## ')) return [{ sectionHeaderText: labelOf(line.slice(3), language) }]
      const items = linksIn(line, language)
      const [, row, label = row] = GROUP_LABEL.exec(line) ?? []
      if (label === undefined || items.length === 0) return items
      return [{ text: labelOf(label, language), items, collapsible: true, collapsed: true }]
    })
}
