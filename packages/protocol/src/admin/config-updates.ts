/**
 * Reads and changes the settings of topics and consumer groups, for tools and clients alike.
 * RocketMQ's requests replace all settings but the attributes, so a caller reads them first.
 */
import { SystemTopic } from '../names.ts'
import {
  defaultSubscriptionGroupConfig,
  NEW_GROUP_FIELD,
  type SubscriptionGroupConfig,
} from '../remoting/bodies.ts'
import { RequestCode, ResponseCode } from '../remoting/codes.ts'
import type { CommandInit, RemotingCommand } from '../remoting/command-types.ts'
import { asJsonObject, parseJsonBody } from '../remoting/json.ts'
import {
  booleanMember,
  type JsonObject,
  numberMember,
  optionalTextMember,
} from '../remoting/json-fields.ts'

export interface TopicSettings {
  readonly readQueueNums: number
  readonly writeQueueNums: number
  readonly perm: number
  readonly topicFilterType: string
  readonly topicSysFlag: number
  readonly order: boolean
}

export const NEW_TOPIC: TopicSettings = {
  readQueueNums: 8,
  writeQueueNums: 8,
  perm: 6,
  topicFilterType: 'SINGLE_TAG',
  topicSysFlag: 0,
  order: false,
}

/** Reads the fields as a broker does. @throws LedgerError BAD_REQUEST for an unusable value */
export function topicSettingsIn(config: JsonObject): TopicSettings {
  return {
    readQueueNums: numberMember(config, 'readQueueNums', NEW_TOPIC.readQueueNums),
    writeQueueNums: numberMember(config, 'writeQueueNums', NEW_TOPIC.writeQueueNums),
    perm: numberMember(config, 'perm', NEW_TOPIC.perm),
    topicFilterType: optionalTextMember(config, 'topicFilterType') ?? NEW_TOPIC.topicFilterType,
    topicSysFlag: numberMember(config, 'topicSysFlag', NEW_TOPIC.topicSysFlag),
    order: booleanMember(config, 'order', NEW_TOPIC.order),
  }
}

/** `attributes`: `+name=value,-name`. The broker keeps the others. */
export function topicUpdate(
  topic: string,
  settings: Partial<TopicSettings>,
  attributes: string,
  moreFields: CommandInit['ext'] = {},
): Pick<CommandInit, 'code' | 'ext'> {
  const defaultTopic = SystemTopic.AUTO_CREATE_TOPIC_KEY
  const ext = { topic, defaultTopic, ...settings, attributes, force: false, ...moreFields }
  return { code: RequestCode.UPDATE_AND_CREATE_TOPIC, ext }
}

/** From the response to GET_SUBSCRIPTIONGROUP_CONFIG. Undefined if the broker does not have it. */
export function storedGroupIn(
  { code, ext, body }: RemotingCommand,
  group: string,
): SubscriptionGroupConfig | undefined {
  if (code !== ResponseCode.SUCCESS || ext[NEW_GROUP_FIELD] === 'true') return undefined
  const stored = asJsonObject(parseJsonBody(body), 'the consumer group')
  return { ...defaultSubscriptionGroupConfig(group), ...stored }
}

/** The attribute changes that create a copy of `template` to which `changes` are applied. */
export function inheritedAttributes(
  template: Readonly<Record<string, string>> = {},
  changes: Readonly<Record<string, string>> = {},
): Record<string, string> {
  const all = { ...changes }
  for (const [name, value] of Object.entries(template)) {
    if (`-${name}` in all) delete all[`-${name}`]
    else all[isRequestMode(name) ? name : `+${name}`] ??= value
  }
  return all
}

/** Such an attribute of a consumer group is copied without a sign. */
export function isRequestMode(attribute: string): boolean {
  return attribute.startsWith('message.request.mode.')
}
