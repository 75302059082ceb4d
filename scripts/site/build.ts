/**
 * Builds the manual's site with Rspress: `npm run site -- [--base /PATH/] [--out DIRECTORY]`.
 * A link to a missing page, heading or image fails the build. This folder is outside the workspace,
 * so that only this command installs the generator.
 */
import { execFileSync } from 'node:child_process'
import { existsSync, mkdtempDisposableSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { navigationOf, writeHomePages } from './home.ts'
import { ROOT, read, writePages } from './pages.ts'
import { sidebarOf } from './sidebar.ts'

const LOCALES = [
  { lang: 'en', label: 'English' },
  { lang: 'zh', label: '简体中文' },
] as const

function installGenerator(): void {
  const stamp = 'node_modules/.installed-lock'
  const wanted = readFileSync('package-lock.json', 'utf8')
  if (existsSync(stamp) && readFileSync(stamp, 'utf8') === wanted) return
  execFileSync('npm', ['ci', '--prefer-offline', '--no-audit', '--no-fund'], { stdio: 'inherit' })
  writeFileSync(stamp, wanted)
}

function configOf(root: string, outDir: string, base: string) {
  const { version, description } = JSON.parse(read('package.json'))
  return {
    root,
    outDir,
    base,
    title: 'RingLedger',
    logoText: `RingLedger ${version}`,
    description,
    lang: 'en',
    locales: LOCALES,
    themeConfig: {
      locales: LOCALES.map(({ lang, label }) => {
        return { lang, label, nav: navigationOf(lang), sidebar: { '/': sidebarOf(lang) } }
      }),
    },
    globalStyles: join(import.meta.dirname, 'styles.css'),
    // Any file server can host the site, and a link leads to the language that it names.
    route: { cleanUrls: false, localeRedirect: 'never' },
    // The pages' links already name their language.
    markdown: { link: { checkDeadLinks: true, checkAnchors: true, autoPrefix: false } },
    builderConfig: {
      output: { cleanDistPath: false },
      performance: { printFileSize: false, buildCache: false },
    },
    llms: false,
    webMcp: false,
    sitemap: false,
  }
}

const { values } = parseArgs({
  options: { base: { type: 'string', default: '/' }, out: { type: 'string' } },
})
const output = resolve(values.out ?? join(ROOT, 'tmp/site'))
// A directory that the caller names is never emptied.
if (values.out === undefined) rmSync(output, { recursive: true, force: true })
process.chdir(import.meta.dirname)
installGenerator()
process.env.NODE_ENV = 'production'
const { build } = await import('@rspress/core')
using pages = mkdtempDisposableSync(join(tmpdir(), 'ringledger-site-'))
writePages(pages.path)
writeHomePages(pages.path)
await build({ docDirectory: pages.path, config: configOf(pages.path, output, values.base) })
process.stdout.write(`The site is in ${output}\n`)
