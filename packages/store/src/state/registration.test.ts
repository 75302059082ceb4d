import assert from 'node:assert/strict'
import { test } from 'node:test'
import { defaultTopicConfig } from './configs.ts'
import { RegistrationBodies } from './registration.ts'
import { staticAttributes } from './static-queues.ts'

test('each part of a registration has the mappings of its static topics', () => {
  const configs = [
    defaultTopicConfig('Plain', 2),
    // As 0.2.0 stored it.
    { ...defaultTopicConfig('Whole', 2), attributes: { 'static.epoch': '5' } },
    {
      ...defaultTopicConfig('Shared', 10),
      attributes: staticAttributes({ epoch: 6, total: 12, own: [1, 9] }, undefined),
    },
  ]
  const topics = new Map(configs.map((config) => [config.topicName, JSON.stringify(config)]))
  const registration = { brokerId: 0, stateVersion: 1, counter: 1, timestampMs: 1, topics }
  const mappings = new RegistrationBodies(2, 'b').get(registration).map((body) => {
    return JSON.parse(String(body)).topicConfigSerializeWrapper.topicQueueMappingInfoMap
  })
  const own = { bname: 'b', dirty: false, scope: '__global__' }
  assert.deepEqual(mappings, [
    { Whole: { ...own, topic: 'Whole', epoch: 5, totalQueues: 2, currIdMap: { 0: 0, 1: 1 } } },
    { Shared: { ...own, topic: 'Shared', epoch: 6, totalQueues: 12, currIdMap: { 1: 1, 9: 9 } } },
  ])
})

test('topics that do not fit into one frame are registered in parts', () => {
  const config = JSON.stringify({ padding: 'x'.repeat(1_000_000) })
  const topics = new Map(Array.from({ length: 20 }, (_, at) => [`T${at}`, config]))
  const registration = { brokerId: 0, stateVersion: 1, counter: 1, timestampMs: 1, topics }
  const counts = new RegistrationBodies(1_000).get(registration).map((body) => {
    return Object.keys(JSON.parse(String(body)).topicConfigSerializeWrapper.topicConfigTable).length
  })
  assert.deepEqual(counts, [15, 5])
})
