import assert from 'node:assert/strict'
import { globSync } from 'node:fs'
import { test } from 'node:test'
import { INDEX, ROOT, routeOf } from '../../scripts/site/pages.ts'
import { sidebarOf } from '../../scripts/site/sidebar.ts'

for (const language of ['en', 'zh']) {
  test(`every page of the manual is in the site's navigation (${language})`, () => {
    const entries = sidebarOf(language).flatMap((entry) => entry.items ?? entry)
    const pages = globSync('docs/**/*.md', {
      cwd: ROOT,
      exclude: ['docs/zh-CN/*', INDEX],
    })
    assert.ok(pages.length > 50)
    const missing = pages.filter(
      (page) => !entries.some(({ link }) => link === routeOf(page, language)),
    )
    assert.deepEqual(missing, [], `link them in ${INDEX} and its translation`)
  })
}
