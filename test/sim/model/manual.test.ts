import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { uncovered } from './coverage.ts'
import { Exemptions } from './manual.ts'

for (const [name, { page, sentence }] of Object.entries(Exemptions)) {
  test(`the manual still allows the exemption ${name}`, () => {
    const text = readFileSync(new URL(`../../../${page}`, import.meta.url), 'utf8')
    assert.ok(text.replace(/\s+/g, ' ').includes(sentence), `${page} lacks: ${sentence}`)
  })
}

test('requests and commands that change state must be generated', () => {
  const missing = uncovered(new Set(['DELETE_TOPIC_IN_BROKER']))
  for (const name of ['PURGE_TOPIC', 'PUT_KV_CONFIG', 'deleteTopic', 'updateTopicList']) {
    assert.ok(missing.includes(name), name)
  }
  for (const name of ['DELETE_TOPIC_IN_BROKER', 'GET_MAX_OFFSET', 'topicList']) {
    assert.ok(!missing.includes(name), name)
  }
})
