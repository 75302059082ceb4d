import assert from 'node:assert/strict'
import { test } from 'node:test'
import { messageFilter } from './message-filter.ts'

const MESSAGE = {
  tags: 'paid',
  keys: 'order-7 ann',
  body: '{"City":"杭州"}',
  properties: { region: 'east', query: 'a=b', note: '' },
}

test('tags, keys and properties match exactly, text as a part, and all must match', () => {
  const matching = [
    ...[{ tag: 'paid' }, { key: 'ann' }, { key: 'order-7 ann' }, { text: 'city":"杭' }],
    ...['region', 'region=east', 'query=a=b', 'note', 'note='].map((property) => ({ property })),
    { tag: 'paid', key: 'order-7', property: 'region', text: 'CITY' },
  ]
  const others = [
    ...[{ tag: 'pai' }, { tag: 'Paid' }, { key: 'order' }, { text: 'paid' }, { text: '.*' }],
    ...['region=', 'region=eas', 'east', 'toString'].map((property) => ({ property })),
    { tag: 'paid', key: 'bob' },
  ]
  const found = [...matching, ...others].filter((parts) => messageFilter(parts)(MESSAGE))
  assert.deepEqual(found, matching)
})

test('text is also found in a binary body', () => {
  const bodyBase64 = Buffer.concat([Buffer.of(0xff, 10), Buffer.from('Ann')]).toString('base64')
  const found = ['ann', 'bob'].map((text) => messageFilter({ text })({ bodyBase64 }))
  assert.deepEqual(found, [true, false])
})

test('empty parts are no filter, and invalid ones are rejected', () => {
  assert.equal(messageFilter({ tag: '', text: undefined }), undefined)
  assert.throws(() => messageFilter({ property: '=x' }), /must be a property's name/)
  assert.throws(() => messageFilter({ key: ['a'] }), /the key of a filter must be text/)
})
