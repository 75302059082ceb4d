import assert from 'node:assert/strict'
import { test } from 'node:test'
import { seededRandom } from '@ringledger/base'
import { objectsMember } from '@ringledger/protocol'
import { bodyObject } from '../context/request.ts'
import { listInBody } from './body-list.ts'

const MOST = 4

function inSteps(body) {
  const steps = listInBody({ body }, 'list', MOST)
  for (let count = 1; ; count++) {
    const { done, value } = steps.next()
    if (done) return { list: value, count }
  }
}

function outcomeOf(read) {
  try {
    return read()
  } catch (error) {
    return error.code
  }
}

test('a list is parsed one object per step, with the result of parsing the body at once', () => {
  const text = String.raw`{ "list": [{"a":"}\"{é\\"}, {"b":{"c":[1,{}]}},{"n":9007199254740993}] }`
  assert.equal(inSteps(Buffer.from(text)).count, 3)
  const random = seededRandom(1)
  const pick = (length) => Math.floor(random() * length)
  const parts = ['', ...`{}[],:"'\\ `, '//', '/*', '*/', '{},', '{},{},', ',"list":[{}]', 'null']
  for (let round = 0; round < 3_000; round++) {
    let changed = text
    for (let edit = round % 3; edit > 0; edit--) {
      const at = pick(changed.length + 1)
      changed = changed.slice(0, at) + parts[pick(parts.length)] + changed.slice(at + pick(2))
    }
    const body = Buffer.from(changed)
    const expected = outcomeOf(() => objectsMember(bodyObject({ body }), 'list', MOST))
    assert.deepEqual(
      outcomeOf(() => inSteps(body).list),
      expected,
      changed,
    )
  }
})
