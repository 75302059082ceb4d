/** Builds the manual's site, which checks its links, and searches it in a browser. */
import assert from 'node:assert/strict'
import { existsSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, test } from 'node:test'
import { launchBrowser } from '../console/browser.ts'
import { missingTools } from '../support/external-tools.ts'
import { runCommand } from '../support/run-command.ts'

/** No server listens there: the test responds to every request of the page. */
const SITE = 'http://127.0.0.1/manual/'
const directory = mkdtempSync(join(tmpdir(), 'manual-site-'))

before(async () => {
  const options = ['--base', new URL(SITE).pathname, '--out', directory]
  const { code, stdout, stderr } = await runCommand('npm', ['run', 'site', '--', ...options])
  assert.equal(code, 0, stdout + stderr)
})
after(() => rmSync(directory, { recursive: true, force: true }))

test('the search finds pages in both languages, from the files of the site alone', {
  skip: missingTools('chromium'),
}, async (context) => {
  const browser = await launchBrowser()
  context.after(() => browser.close())
  const page = await browser.newPage()
  page.setDefaultTimeout(120_000)
  const problems = []
  page.on('pageerror', (error) => problems.push(error.message))
  await page.route('**', (route) => {
    const url = route.request().url()
    const path = join(directory, url.slice(SITE.length))
    if (url.startsWith(SITE) && existsSync(path)) return route.fulfill({ path })
    problems.push(`the site lacks ${url}`)
    return route.abort()
  })

  for (const [language, words, found, title] of [
    ['', 'exceeded its send quota', 'operate/client-errors', 'Client errors'],
    ['zh/', '见证节点', 'operate/witness', '两个数据副本'],
  ]) {
    await page.goto(`${SITE}${language}index.html`)
    // The button does nothing until the page's scripts have taken it over.
    await page.waitForFunction(() => {
      document.querySelector('.rp-search-button').click()
      return document.querySelector('.rp-search-panel__input') !== null
    })
    await page.fill('.rp-search-panel__input', words)
    await page.click(`.rp-suggest-item a[href^="/manual/${language}${found}"]`)
    await page.locator('h1', { hasText: title }).waitFor()
  }
  await context.test('a card of the home page leads to its guide', async () => {
    await page.goBack()
    await page.getByText('在线或原地迁移', { exact: true }).click()
    await page.waitForURL(`${SITE}zh/operate/migrate.html`)
  })
  await context.test('the settings fit a laptop', async () => {
    await page.setViewportSize({ width: 1366, height: 768 })
    await page.goto(`${SITE}reference/settings.html`)
    const hiddenPixels = await page
      .locator('table')
      .evaluateAll((all) => all.map((one) => one.scrollWidth - one.parentElement.clientWidth))
    assert.ok(hiddenPixels.length > 5 && Math.max(...hiddenPixels) <= 0, hiddenPixels.join())
  })
  assert.deepEqual(problems, [])
})
