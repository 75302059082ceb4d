/** The way from the tarball to a first message stays short. test/deploy/operator.test.ts takes it. */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { ROOT } from './sources.ts'

const HOSTS = 3
const page = readFileSync(`${ROOT}/docs/operate/three-servers.md`, 'utf8')

test('the page for three servers has at most 12 commands, with those of each host', () => {
  const blocks = [...page.matchAll(/((?:.+\n)+)\n```\w*\n([^`]*)```/g)]
  assert.equal(blocks.length * 2, page.match(/^```/gm).length)
  let count = 0
  for (const [, introduction, commands] of blocks) {
    const times = introduction.includes('**every** host') ? HOSTS : 1
    count += times * commands.trim().split(/[\n;|&]+/).length
  }
  assert.ok(count <= 12, `${count} commands`)
})
