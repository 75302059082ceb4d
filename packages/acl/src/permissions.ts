/**
 * Evaluates a user's policies with RocketMQ's precedence: custom policies before default ones;
 * among matching entries, an exact name before a prefix, a longer prefix before a shorter one, and
 * a resource type before `*`. Pure.
 */
import { type BlockList, isIPv6 } from 'node:net'
import {
  type AclRow,
  type Action,
  addressesIn,
  type PolicyEntry,
  type ResourceType,
} from '@ringledger/store/access'

/** A permission that a request needs. Any one of the actions is sufficient. */
export interface Need {
  readonly type: ResourceType
  /** Empty: all resources of the type, which requires a wildcard permission. */
  readonly name: string
  readonly actions: readonly Action[]
  /** Shows only names, settings, offsets or statistics, which RocketMQ 4 shows to every account. */
  readonly isMetadata?: true
  /**
   * The topic from which a message has come into another one. It needs no entry, but must not be
   * denied. With an empty name, no topic may be.
   */
  readonly isOrigin?: true
}

export type Verdict = 'allowed' | 'denied' | 'no policy'

/** An exact name; below it prefixes by their length, any name of the type, and everything. */
const EXACT = 1_000
const EVERYTHING = -1

interface Rule {
  /** Undefined: every type. */
  readonly type: ResourceType | undefined
  readonly name: string
  readonly rank: number
  readonly actions: ReadonlySet<string>
  readonly addresses: BlockList | undefined
  readonly isDenial: boolean
}

export class Permissions {
  readonly policies: AclRow['policies']
  /** Custom rules and default rules, each in order of precedence. */
  readonly #levels: readonly (readonly Rule[])[]

  constructor({ policies }: Pick<AclRow, 'policies'>) {
    this.policies = policies
    this.#levels = (['Custom', 'Default'] as const).map((type) =>
      policies
        .filter(({ policyType }) => policyType === type)
        .flatMap(({ entries }) => entries.map(ruleOf))
        .sort((left, right) => right.rank - left.rank || +right.isDenial - +left.isDenial),
    )
  }

  /**
   * `address`: the request's source. If it is unknown, address-restricted rules never allow, and
   * always deny.
   */
  verdict(need: Need, address: string | undefined): Verdict {
    if (need.isOrigin) return this.#deniesOrigin(need, address) ? 'denied' : 'allowed'
    for (const rules of this.#levels) {
      const rule = rules.find((candidate) => fits(candidate, need, address))
      if (rule !== undefined) return rule.isDenial ? 'denied' : 'allowed'
    }
    return 'no policy'
  }

  #deniesOrigin(need: Need, address: string | undefined): boolean {
    const rules = this.#levels.flat()
    const denies = (name: string): boolean =>
      rules.find((rule) => fits(rule, { ...need, name }, address))?.isDenial === true
    if (need.name !== '') return denies(need.name)
    // No name has an asterisk, so this one matches a prefix and nothing more specific.
    return rules.some(
      ({ isDenial, name, rank }) => isDenial && denies(rank === EXACT ? name : `${name}*`),
    )
  }
}

function ruleOf({ resource, actions, sourceIps, decision }: PolicyEntry): Rule {
  const [type = '', ...rest] = resource.split(':')
  const written = rest.join(':')
  const isPrefix = written.endsWith('*')
  const name = isPrefix ? written.slice(0, -1) : written
  const isEverything = resource === '*'
  return {
    type: isEverything ? undefined : (type as ResourceType),
    name,
    rank: isEverything ? EVERYTHING : isPrefix ? name.length : EXACT,
    actions: new Set(actions),
    addresses: sourceIps === undefined ? undefined : addressesIn(sourceIps),
    isDenial: decision === 'Deny',
  }
}

function fits(rule: Rule, need: Need, address: string | undefined): boolean {
  if (rule.type !== undefined) {
    if (rule.type !== need.type) return false
    if (rule.rank === EXACT ? rule.name !== need.name : !need.name.startsWith(rule.name)) {
      return false
    }
  }
  if (!rule.actions.has('All') && !need.actions.some((action) => rule.actions.has(action))) {
    return false
  }
  if (rule.addresses === undefined) return true
  if (address === undefined) return rule.isDenial
  return rule.addresses.check(address, isIPv6(address) ? 'ipv6' : 'ipv4')
}
