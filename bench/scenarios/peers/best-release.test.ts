import assert from 'node:assert/strict'
import { test } from 'node:test'
import { BEST_RELEASES, baselinesOf, FAILOVER_MEASURE } from './best-release.ts'
import { LOADS } from './checkout-loads.ts'

const MEASURES = ['grpc-full', 'remoting-ordinary', FAILOVER_MEASURE]

test('each measure is compared with its own best release', () => {
  assert.deepEqual(
    baselinesOf(MEASURES, undefined).map(({ release, measures }) => [release, measures]),
    [
      ['1a04dee4', ['grpc-full', FAILOVER_MEASURE]],
      ['29fb865', ['remoting-ordinary']],
    ],
  )
})

test('a given checkout replaces all releases', () => {
  assert.deepEqual(
    baselinesOf(MEASURES, '/other').map((one) => [one.checkout(), one.measures]),
    [['/other', MEASURES]],
  )
})

test('a renamed load cannot lose its best release', () => {
  const known = [...LOADS.keys(), FAILOVER_MEASURE]
  assert.deepEqual(
    Object.keys(BEST_RELEASES).filter((measure) => !known.includes(measure)),
    [],
  )
})
