/**
 * Names of light queues and their consumer groups, which come from MQTT topics and client ids and
 * may contain `@`. That is also the separator in `topic@group`, so a stored name must not
 * have one. Invariant: state records and the offset file have a substitute instead.
 */
import { LIGHT_TOPIC_PREFIX } from './names.ts'

/** A control character, which no such name may contain. */
export const STORED_AT_SIGN = '\u001f'

export function toStoredName(name: string): string {
  return name.startsWith(LIGHT_TOPIC_PREFIX) ? name.replaceAll('@', STORED_AT_SIGN) : name
}

export function fromStoredName(name: string): string {
  return name.startsWith(LIGHT_TOPIC_PREFIX) ? name.replaceAll(STORED_AT_SIGN, '@') : name
}

/** Splits `topic@group`. The consumer group is empty if there is no separator. */
export function splitTopicGroup(key: string): [topic: string, group: string] {
  const lightAt = key.indexOf(`@${LIGHT_TOPIC_PREFIX}`)
  const at = lightAt >= 0 ? lightAt : key.lastIndexOf('@')
  return at < 0 ? [key, ''] : [key.slice(0, at), key.slice(at + 1)]
}
