import assert from 'node:assert/strict'
import { test } from 'node:test'
import { measurePeers, type Peer, ratiosOf, SHAPES } from './peers/peer.ts'
import { readArguments } from './suite/arguments.ts'
import { median } from './suite/median.ts'
import type { Context, MetricsSnapshot, Point } from './suite/scenario.ts'

test('the median is the middle value, or the mean of the two in the middle', () => {
  assert.equal(median([3, 1, 2]), 2)
  assert.equal(median([4, 1, 3, 2]), 2.5)
  assert.ok(Number.isNaN(median([])))
})

test('systems are compared within a round, so that a slow phase of the machine does not matter', () => {
  const send = (rates: number[]): Map<string, MetricsSnapshot[]> =>
    new Map([['4 × 64', rates.map((acknowledgedPerSecond) => ({ acknowledgedPerSecond }))]])
  const rounds = new Map([
    ['ours', send([1000, 100, 1000])],
    ['theirs', send([100, 10, 50])],
  ])
  const ratios = ratiosOf(rounds, 'ours', 'theirs')
  assert.deepEqual([...ratios], [['4 × 64: acknowledgedPerSecond, ours / theirs', 10]])
})

test('ratios of latencies are inverted, so that higher is better there too', () => {
  const one = (p50Ms: number): Map<string, MetricsSnapshot[]> =>
    new Map([['one in flight', [{ p50Ms }]]])
  const rounds = new Map([
    ['ours', one(0.5)],
    ['theirs', one(1.5)],
  ])
  assert.deepEqual(
    [...ratiosOf(rounds, 'ours', 'theirs')],
    [['one in flight: p50Ms, theirs / ours', 3]],
  )
})

interface Log {
  readonly steps: string[]
  readonly points: Point[]
  readonly ratios: Map<string, number>
  readonly context: Context
}

function log(rounds: number, warmSeconds: number): Log {
  const [steps, points, ratios] = [[] as string[], [] as Point[], new Map<string, number>()]
  const context: Context = {
    ...readArguments([]).effort,
    seconds: 1,
    rounds,
    warmSeconds,
    messages: 1,
    show: () => {},
    point: (point) => points.push(point),
    ratio: (name, value) => ratios.set(name, value),
  }
  return { steps, points, ratios, context }
}

function fakePeer(name: string, rate: number, { steps }: Log, fails = false): Peer {
  return {
    name,
    warmShare: name === 'theirs' ? 1 : 0,
    start: async () => {
      steps.push(`${name} starts`)
      return {
        warm: async (seconds) => void steps.push(`${name} warms ${seconds}`),
        send: async () => {
          if (fails) throw new Error('it is broken')
          return { acknowledgedPerSecond: rate, p50Ms: 1, p99Ms: 2 }
        },
        pull: undefined,
        stop: async () => void steps.push(`${name} stops`),
      }
    },
  }
}

test('systems are measured in turn in every round, each alone', async () => {
  const seen = log(2, 60)
  await measurePeers([fakePeer('ours', 80, seen), fakePeer('theirs', 10, seen)], seen.context)
  const round = ['ours starts', 'ours warms 3', 'ours stops']
  round.push('theirs starts', 'theirs warms 60', 'theirs stops')
  assert.deepEqual(seen.steps, [...round, ...round])
  assert.equal(seen.points.length, 2 * 2 * SHAPES.length)
  assert.equal(seen.ratios.get('4 × 64: acknowledgedPerSecond, ours / theirs'), 8)
  assert.equal(seen.ratios.size, 4)
})

test('a system that fails is stopped, and the run fails', async () => {
  const seen = log(1, 0)
  const peers = [fakePeer('ours', 80, seen), fakePeer('theirs', 10, seen, true)]
  await assert.rejects(measurePeers(peers, seen.context), /it is broken/)
  assert.equal(seen.steps.at(-1), 'theirs stops')
  assert.equal(seen.ratios.size, 0)
})
