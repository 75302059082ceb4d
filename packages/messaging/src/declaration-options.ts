/** Checks declarations, all of them before the first one takes effect. */
import { groupNameProblem, topicNameProblem } from '@ringledger/protocol'
import type { Declarations } from './api.ts'
import { check, checkName, checkNames, checkOrder, integer } from './errors.ts'
import { isRecord } from './message.ts'
import { MAX_RETRY_DELAY_MS } from './outcomes.ts'

const MAX_QUEUES = 16_384
const MAX_RETRIES = 2 ** 31 - 2
const MAX_DELAYS = 100

export function checkDeclarations(declarations: Declarations): void {
  checkNames(declarations, ['topics', 'groups'])
  const { topics = {}, groups = {} } = declarations
  check(isRecord(topics) && isRecord(groups), 'topics and groups must be objects, by name')
  for (const [name, topic] of Object.entries(topics)) {
    checkName(name, topicNameProblem)
    checkNames(topic, ['queues', 'deduplicate', 'attributes'])
    const { queues = 1, deduplicate = false, attributes = {} } = topic
    integer('queues', queues, 1, MAX_QUEUES)
    check(typeof deduplicate === 'boolean', 'deduplicate must be true or false')
    checkAttributes(attributes)
  }
  for (const [name, group] of Object.entries(groups)) {
    checkName(name, groupNameProblem)
    checkNames(group, ['order', 'retries', 'retryDelaysMs', 'attributes'])
    const { order, retries = 0, retryDelaysMs = [0], attributes = {} } = group
    checkOrder(order)
    integer('retries', retries, 0, MAX_RETRIES)
    check(Array.isArray(retryDelaysMs), 'retryDelaysMs must be an array')
    integer('the length of retryDelaysMs', retryDelaysMs.length, 1, MAX_DELAYS)
    for (const delayMs of retryDelaysMs) integer('a retry delay', delayMs, 0, MAX_RETRY_DELAY_MS)
    checkAttributes(attributes)
  }
}

/** The request separates attributes by commas. */
function checkAttributes(attributes: Readonly<Record<string, string>>): void {
  check(isRecord(attributes), 'attributes must be a plain object')
  for (const [name, value] of Object.entries(attributes)) {
    const isValid = /^\w[\w.-]*$/.test(name) && typeof value === 'string' && /^[^,]+$/.test(value)
    check(isValid, `the attribute ${name} needs a name without a sign, and a string without commas`)
  }
}
