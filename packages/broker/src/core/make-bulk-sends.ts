/** Configures the WebAssembly send module from the broker's settings. */
import { packKeyRoute, SendWork, type WorkModule } from '@ringledger/hot-path'
import { formatProperties, sendExtConstants, TopicPerm, UniqueIds } from '@ringledger/protocol'
import { hasLightQueues, isPlain, type NodeSettings } from '@ringledger/settings'
import type { LogArena } from 'sharedarraybuffer-ringbuffer'
import { ledgerSettingsOf } from '../settings/ledger-settings.ts'
import { addressTail, ownHost } from '../shared/addresses/own-host.ts'
import { storeHostOf } from '../shared/addresses/store-host.ts'
import { grantKey } from '../shared/core-port-api.ts'
import { GrantedSends, type GrantMirror } from '../shared/granted-sends.ts'
import { ACCESS_CHANGES_WORD_AT } from '../shared/wiring.ts'
import type { TopicMirror } from './topic-table.ts'

/** Undefined if the module cannot support the configuration. */
export function makeSendWork(
  settings: NodeSettings,
  module: WorkModule,
  arena: LogArena,
): SendWork | undefined {
  const storeHost = storeHostOf(settings)
  return SendWork.open(module, {
    storeHost,
    maxMessageBytes: settings.maxMessageSize,
    arenaBytes: arena.sizeBytes,
    maxEntryBytes: arena.maxEntryBytes,
    segmentBytes: ledgerSettingsOf(settings).segmentBytes,
    isPlain: isPlain(settings),
    hasLightQueues: hasLightQueues(settings),
    brokerProperties: brokerProperties(settings),
    brokerName: settings.brokerName,
    answerTail: sendExtConstants(settings.regionId, settings.traceOn).last,
    uniqueIds: new UniqueIds(addressTail(ownHost(settings)), process.pid),
  })
}

/**
 * Undefined where sends need no signature, or none is taken here. `coreState`: the memory that all
 * threads share.
 */
export function makeGrants(
  { access }: NodeSettings,
  coreState: SharedArrayBuffer,
  work: SendWork | undefined,
): GrantedSends | undefined {
  if (access?.authenticationEnabled !== true || work === undefined) return undefined
  return new GrantedSends(new Int32Array(coreState, ACCESS_CHANGES_WORD_AT, 1), grantMirror(work))
}

/** What RocketMQ's broker adds to every message that it stores. */
function brokerProperties(settings: NodeSettings): Buffer {
  const properties = new Map([
    ['MSG_REGION', settings.regionId],
    ['TRACE_ON', String(settings.traceOn)],
    ['CLUSTER', settings.brokerClusterName],
  ])
  return Buffer.from(formatProperties(properties))
}

export function grantMirror(work: SendWork): GrantMirror {
  const cells = work.protect()
  return {
    put: (grant) => cells.put(grantKey(grant), grant.secretKey, grant.meter),
    clear: () => cells.clear(),
  }
}

/** The module looks up fast-path topics in its own table. */
export function topicMirror(work: SendWork, brokerPermission: number): TopicMirror {
  return {
    queueOffsets: work.queueOffsets,
    put: ({
      topic,
      queueSlotBase,
      queueCount,
      writeQueueNums,
      fast,
      perm,
      onceHash,
      keyRoute,
      waitLimit = 0,
      meter = 0,
    }) => {
      const isWritable = (perm & brokerPermission & TopicPerm.WRITE) !== 0
      const onceAndRoute = (packKeyRoute(keyRoute) << 1) | (onceHash === undefined ? 0 : 1)
      const cell = [queueSlotBase, queueCount, onceAndRoute, onceHash ?? 0, writeQueueNums, meter]
      if (fast && isWritable) work.topics.set(topic, cell)
      else work.topics.delete(topic)
      work.setWaitingTopic(topic, queueSlotBase, queueCount, waitLimit)
    },
    remove: (topic) => {
      work.topics.delete(topic)
      work.setWaitingTopic(topic, 0, 0, 0)
    },
  }
}
