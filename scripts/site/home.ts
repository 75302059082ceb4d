/** The site's home page in each language. It has no results, which would go stale here. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { INDEX, type Language, routeOf } from './pages.ts'

const HERO = {
  en: {
    text: 'A RocketMQ-compatible broker on Raft',
    tagline: 'Keep your remoting and gRPC clients. Run no controller, proxy or JVM.',
  },
  zh: {
    text: '基于 Raft、兼容 RocketMQ 的消息中间件',
    tagline: '沿用现有的 Remoting 和 gRPC 客户端，无需 Controller、Proxy 和 JVM。',
  },
}

const ACTIONS = [
  { page: 'docs/quick-start.md', en: 'Quick start', zh: '快速开始' },
  { page: 'README.md', en: 'Overview', zh: '项目简介' },
  { page: INDEX, en: 'Manual', zh: '文档' },
]

const FEATURES = [
  {
    page: 'docs/guarantees.md',
    en: [
      'Durable by default',
      'A send is acknowledged after a majority of the replicas has synced it to disk.',
    ],
    zh: ['默认同步刷盘', '多数派副本刷盘之后才确认发送。'],
  },
  {
    page: 'docs/operate/failover.md',
    en: [
      'Automatic failover',
      'Replicas elect their leader. Topics, consumer offsets and ACLs are replicated too.',
    ],
    zh: ['自动主从切换', '副本自行选举 Leader。主题、消费位点和 ACL 同样被复制。'],
  },
  {
    page: 'docs/operate/migrate.md',
    en: [
      'Migration, live or in place',
      'Move from Apache RocketMQ, and keep your message ids and offsets.',
    ],
    zh: ['在线或原地迁移', '从 Apache RocketMQ 迁移，消息 ID 和位点保持不变。'],
  },
  {
    page: 'docs/operate/standby.md',
    en: [
      'A standby site',
      'Another region has the messages and the offsets, and one command switches over.',
    ],
    zh: ['备用站点', '另一个地域同时拥有消息和消费位点，一条命令即可切换。'],
  },
  {
    page: 'docs/develop/testing.md',
    en: [
      'A broker for your tests',
      'Start it in one process, advance its time, and reset it between tests.',
    ],
    zh: ['用于测试的 Broker', '在一个进程中启动，可以推进时间，并在测试之间重置。'],
  },
  {
    page: 'docs/limitations.md',
    en: [
      'Known limitations',
      'RingLedger is young and has no production track record, so pilot it first.',
    ],
    zh: ['已知限制', 'RingLedger 还很年轻，没有生产环境的使用记录，请先试点。'],
  },
]

/** The links of the top bar, which are also the home page's buttons. */
export function navigationOf(language: Language) {
  return ACTIONS.map((action) => ({ text: action[language], link: routeOf(action.page, language) }))
}

/** The generator adds no extension to links in front matter, and a file server needs one. */
function fileOf(route: string): string {
  return `${route}.html`
}

export function writeHomePages(directory: string): void {
  for (const language of ['en', 'zh'] as const) {
    const actions = navigationOf(language).map((action, at) => {
      return { ...action, link: fileOf(action.link), theme: at === 0 ? 'brand' : 'alt' }
    })
    const features = FEATURES.map((feature) => {
      const [title, details] = feature[language]
      return { title, details, link: fileOf(routeOf(feature.page, language)) }
    })
    const hero = { name: 'RingLedger', ...HERO[language], actions }
    // Front matter is YAML, of which JSON is a subset.
    const frontMatter = JSON.stringify({ pageType: 'home', hero, features })
    writeFileSync(`${join(directory, language, 'index')}.md`, `---\n${frontMatter}\n---\n`)
  }
}
