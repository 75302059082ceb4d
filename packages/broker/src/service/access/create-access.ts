/** Creates the access gate and its dependencies; undefined if access control is not configured. */

import { invalidDenials } from '@ringledger/acl'
import { eventLogOf } from '@ringledger/base'
import { type InvalidDenial, isSystemTopic, MessageView, PropertyName } from '@ringledger/protocol'
import type { Needs } from '../common/context/context.ts'
import type { BrokerReport } from '../common/context/report.ts'
import { unitOf } from '../common/context/store-view.ts'
import { originsOf } from '../common/messages/origin-topics.ts'
import { readKeptMessage } from '../common/messages/read-message.ts'
import type { Meters } from '../common/quotas/meters.ts'
import { poppedTopicOf } from '../common/topics/pop-retry-topics.ts'
import { pairsNamed } from '../common/topics/retry-users.ts'
import { AccessGate, type RequestGate } from './access-gate.ts'
import { AclFileGate } from './files/acl-file-gate.ts'
import { Grants } from './grants.ts'
import { Users } from './users.ts'

/** Authentication and authorization of requests. */
export interface Access {
  readonly gate: RequestGate
  readonly grants: Grants
  invalidDenials(): InvalidDenial[]
}

interface Dependencies extends Needs<'clock' | 'connections' | 'port' | 'settings' | 'store'> {
  readonly meters: Meters
  readonly report: BrokerReport
}

export function createAccess(dependencies: Dependencies): Access | undefined {
  const { settings, store, clock, connections, report, port, meters } = dependencies
  const { access, aclFiles } = settings
  if (access === undefined) return undefined
  const { access: tables, derived } = store.state
  const grants = new Grants({ settings: access, clock, tables, derived, port, connections, meters })
  const common = {
    grants,
    derived,
    settings: access,
    users: new Users(access, tables),
    world: {
      clusterName: settings.brokerClusterName,
      topicAt: (physicalOffset: number, group?: string) =>
        topicAt(dependencies, physicalOffset, group),
      originsAt: (physicalOffset: number) => {
        const bytes = readKeptMessage(dependencies, physicalOffset)
        return bytes ? originsOf(new MessageView(bytes)) : []
      },
    },
    clock,
    connections,
    log: eventLogOf(report.log),
  }
  const gate: RequestGate =
    aclFiles === undefined
      ? new AccessGate(common)
      : new AclFileGate({ ...common, places: aclFiles })
  return { gate, grants, invalidDenials: () => invalidDenials(tables) }
}

/**
 * Timer and half messages are stored in a system topic, so this returns their real topic. Only the
 * consume queue proves that a message starts at the offset: a producer can forge one inside a body,
 * with a length that covers other users' messages.
 */
function topicAt(
  { store }: Dependencies,
  physicalOffset: number,
  group?: string,
): string | undefined {
  const bytes = readKeptMessage({ store }, physicalOffset)
  if (bytes === undefined) return undefined
  const { topic, queueId, queueOffset, properties } = new MessageView(bytes)
  const read = group === undefined ? topic : poppedBy(group, topic, properties)
  // A pack lists where its messages start, and has none of a system topic.
  if (physicalOffset < store.logFirstPosition) return read
  const unit = unitOf(store.queues.find(topic, queueId), queueOffset)
  if (unit?.physicalOffset !== physicalOffset) return undefined
  return (isSystemTopic(topic) && properties.get(PropertyName.REAL_TOPIC)) || read
}

/** The name of a POP retry topic could also be that of another consumer group's retries. */
function poppedBy(group: string, topic: string, properties: MessageView['properties']): string {
  const popped = poppedTopicOf(topic, group)
  const owner = properties.get(PropertyName.ORIGIN_GROUP)
  if (owner !== group && pairsNamed(topic).some((pair) => pair.group === owner)) return topic
  // A resent dead letter has not been popped yet.
  const isResent = properties.get(PropertyName.RETRY_TOPIC) === popped
  return isResent || properties.has(PropertyName.FIRST_POP_TIME) ? popped : topic
}
