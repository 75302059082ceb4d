import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { test } from 'node:test'
import { shellWord } from './shell-word.ts'

test('ordinary names, paths and addresses stay as they are', () => {
  for (const text of ['billing', '%DLQ%a_b-c', '/var/lib/store.1', '10.0.0.1:10911', '0-4,7']) {
    assert.equal(shellWord(text), text)
  }
  assert.equal(shellWord(-1), '-1')
  assert.equal(shellWord('billing|old'), "'billing|old'")
})

test('a shell reads every value as one word', () => {
  const ascii = Array.from({ length: 127 }, (_, at) => String.fromCharCode(at + 1))
  const values = [
    ...['', '$HOME', '~/store', "it's", '[::1]:10911', '{a,b}', '订单'],
    ...ascii.flatMap((character) => [character, `a${character}b`]),
  ]
  const script = `printf '%s\\0' ${values.map(shellWord).join(' ')}`
  const words = execFileSync('sh', ['-c', script], { encoding: 'utf8' }).split('\0')
  assert.deepEqual(words.slice(0, -1), values)
})
