/** What the models of all broker groups together know about the unconsumed messages on one. */
import { type Debt, type Group, owed } from './model.ts'
import type { Site } from './site.ts'

/** "A topic that a consumer group consumes on one broker group counts on all of them." */
export function shareSubscriptions(sites: readonly Site[]): void {
  for (const { model } of sites) {
    // "While a lite consumer group has no client, all lite topics of its parent count."
    const parent = model.groupConfigs.get('Lite')?.attributes['lite.bind.topic']
    if (parent !== undefined) model.want('Lite', parent)
  }
  for (const { name, topics } of sites.flatMap(({ model }) => [...model.groups.values()])) {
    for (const topic of topics.keys()) for (const { model } of sites) model.want(name, topic)
  }
}

/** The messages that must still arrive, of subscriptions that some broker group knows. */
export function certainDebts(sites: readonly Site[], group: Group): Debt[] {
  return owed(group).filter(({ message: { topic }, isDoubtful }) => {
    if (isDoubtful && group.topics.get(topic) === 'subscribed') return false
    return sites.some(({ model: { groups, groupConfigs } }) => {
      return (
        groupConfigs.has(group.name) && groups.get(group.name)?.topics.get(topic) === 'subscribed'
      )
    })
  })
}

/** The messages that may be counted. The broker "compares offsets, and reads no messages". */
export function possibleDebts({ debts, isExact }: Group): Debt[] {
  return [...debts.values()].filter(
    ({ state }) => !isExact || state === 'waiting' || state === 'filtered',
  )
}
