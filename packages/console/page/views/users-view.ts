/** The users page: the users and ACLs of each cluster. No response to it contains a secret key. */
import type { ComponentChild } from 'preact'
import { html } from '../html.ts'
import { t } from '../language.ts'
import { type Column, downNote, renderResponse } from '../parts.ts'
import { type SearchRow, SearchTable } from '../search-table.ts'
import { type BrokerNode, useCluster } from '../throughput.ts'
import { useResponse } from '../use-response.ts'
import type { BrokerConfigs } from './settings-view.ts'
import {
  type AclEntry,
  aclButtons,
  createAcl,
  createUser,
  labelOf,
  type Target,
  type User,
  userButtons,
} from './user-dialogs.ts'

/** `broker` is the address of the leader that has reported it. */
type Reported<Item> = Item & { readonly broker: string }

interface Acl {
  readonly subject: string
  readonly policies: readonly {
    readonly policyType: string
    readonly entries: readonly Omit<AclEntry, 'username' | 'policyType'>[]
  }[]
}

interface Props {
  readonly clusterName: string
  readonly nodes: readonly BrokerNode[]
  readonly isReadOnly: boolean
}

const EVERY_MS = 10_000
const USER_COLUMNS: Column[] = ['~User', 'Type', 'Status', '', '']
const ACL_COLUMNS: Column[] = [
  '~User',
  '~Resource',
  'Actions',
  'Decision',
  '~Source addresses',
  '',
  '',
]

/** For a visitor who has not signed in. */
export function signInNote(offersSignIn: boolean | undefined): ComponentChild {
  return renderResponse({ value: offersSignIn, error: undefined }, (isOffered) =>
    isOffered
      ? html`<p class="card"><a href="#/sign-in">${t('Sign in to see users and ACLs.')}</a></p>`
      : html`<p class="card">${t('The brokers accept this console without authentication. Users and ACLs need authenticationEnabled=true.')}</p>`,
  )
}

export function UsersView({ isReadOnly }: { isReadOnly: boolean }): ComponentChild {
  const { nodes, error } = useCluster()
  return renderResponse({ value: nodes, error }, (all) =>
    Array.from(
      Map.groupBy(all, ({ cluster }) => cluster),
      ([name, own]) =>
        html`<${ClusterUsers} key=${name} clusterName=${name} nodes=${own} isReadOnly=${isReadOnly} />`,
    ),
  )
}

function ClusterUsers({ clusterName, nodes, isReadOnly }: Props): ComponentChild {
  const users = useResponse<Reported<User>[]>('listUser', { clusterName }, EVERY_MS)
  const acls = useResponse<Reported<Acl>[]>('listAcl', { clusterName }, EVERY_MS)
  const configs = useResponse<BrokerConfigs>('getBrokerConfig', { clusterName })
  const done = (): void => {
    users.again()
    acls.again()
  }
  const target = isReadOnly ? undefined : { clusterName, done }
  const leaders = nodes.filter(({ id }) => id === 0)
  const down = brokersOf(nodes).filter((name) => !brokersOf(leaders).includes(name))
  const isUnenforced = nodes.some(({ address }) => {
    const config = configs.value?.[address]
    return config?.authorizationEnabled === 'false' && config.aclEnable !== 'true'
  })
  const drawAcls = (all: readonly Reported<Acl>[]): ComponentChild =>
    html`<${SearchTable} columns=${ACL_COLUMNS} rows=${aclRows(all, nodes, target)} name="acl"
      prompt=${t('Find a user or a resource')} empty=${t('There is no ACL entry.')} />`
  const draw = (all: readonly Reported<User>[]): ComponentChild => {
    // Super users have all permissions, whatever their ACL says.
    const normal = all.filter(({ userType }) => userType !== 'Super')
    const names = [...new Set(normal.map(({ username }) => username))].sort()
    return html`
      <section class="card" aria-label=${t('Users')}>
        <div class="row"><h2>${t('Users')}</h2>
          ${target && html`<button class="main" onClick=${() => createUser(target)}>${t('New user')}</button>`}</div>
        <${SearchTable} columns=${USER_COLUMNS} rows=${userRows(all, nodes, target)}
          prompt=${t('Find a user')} empty=${t('Nothing found.')} />
      </section>
      <section class="card" aria-label=${t('ACL entries')}>
        <div class="row"><h2>${t('ACL entries')}</h2>
          ${target && html`<button class="main" disabled=${names.length === 0} onClick=${() => createAcl(names, target)}>${t('New ACL entry')}</button>`}</div>
        ${isUnenforced && html`<p class="bad">${t('A broker does not enforce ACLs, because its authorizationEnabled is false.')}</p>`}
        ${renderResponse(acls, drawAcls)}
      </section>`
  }
  return html`<div class="row"><h1>${t('Users of {name}', { name: clusterName })}</h1></div>
    ${downNote(down)}${renderResponse(users, draw)}`
}

function userRows(
  users: readonly Reported<User>[],
  nodes: readonly BrokerNode[],
  target: Target | undefined,
): SearchRow[] {
  return merged(users, nodes).map(([user, note]) => ({
    text: user.username,
    cells: [
      user.username,
      labelOf(user.userType),
      verdict(user.userStatus, user.userStatus === 'enable'),
      note,
      target && userButtons(user, target),
    ],
  }))
}

function aclRows(
  acls: readonly Reported<Acl>[],
  nodes: readonly BrokerNode[],
  target: Target | undefined,
): SearchRow[] {
  const all = acls.flatMap(({ broker, subject, policies }) => {
    const username = subject.replace(/^User:/, '')
    return policies.flatMap(({ policyType, entries }) =>
      entries.map((entry) => ({ username, policyType, ...entry, broker })),
    )
  })
  return merged(all, nodes).map(([entry, note]) => ({
    text: `${entry.username} ${entry.resource}`,
    cells: [
      entry.username,
      html`${entry.resource} <span class="quiet">${entry.policyType === 'Default' && t('default policy')}</span>`,
      entry.actions.join(', '),
      verdict(entry.decision, entry.decision === 'Allow'),
      entry.sourceIps?.join(', ') || t('any'),
      note,
      target && aclButtons(entry, target),
    ],
  }))
}

function verdict(value: string, isGood: boolean): ComponentChild {
  return html`<b class="status ${isGood ? 'good' : 'bad'}">${labelOf(value)}</b>`
}

/** Each broker group has its own tables. Equal items become one, with a note unless all have it. */
function merged<Item>(
  items: readonly Reported<Item>[],
  nodes: readonly BrokerNode[],
): [Item, ComponentChild][] {
  const leaderCount = nodes.filter(({ id }) => id === 0).length
  return [...Map.groupBy(items, (item) => JSON.stringify({ ...item, broker: undefined }))]
    .sort(([left], [right]) => left.localeCompare(right))
    .map(([, equal]) => {
      const owners = nodes.filter(({ address }) => equal.some(({ broker }) => broker === address))
      const note = t('only on {names}', { names: brokersOf(owners).join(', ') })
      return [equal[0]!, equal.length < leaderCount && html`<span class="bad">${note}</span>`]
    })
}

function brokersOf(nodes: readonly BrokerNode[]): string[] {
  return [...new Set(nodes.map(({ broker }) => broker))]
}
