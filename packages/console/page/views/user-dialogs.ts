/** The dialogs that create, change and delete users and ACL entries, on all broker groups. */
import type { ComponentChild } from 'preact'
import { changedValues, confirmChange, type Field, ifDeleted } from '../dialogs.ts'
import { html } from '../html.ts'
import { t } from '../language.ts'

export interface User {
  readonly username: string
  readonly userType: string
  readonly userStatus: string
}

export interface AclEntry {
  readonly username: string
  readonly policyType: string
  readonly resource: string
  readonly actions: readonly string[]
  readonly decision: string
  readonly sourceIps?: readonly string[]
}

export interface Target {
  readonly clusterName: string
  done(): void
}

/** The labels of the brokers' values. */
const TYPES = { Normal: t('normal user'), Super: t('super user') }
const STATUSES = { enable: t('enabled'), disable: t('disabled') }
const DECISIONS = { Allow: t('allow'), Deny: t('deny') }
const LABELS: Readonly<Record<string, string>> = { ...TYPES, ...STATUSES, ...DECISIONS }

export function labelOf(value: string): string {
  return LABELS[value] ?? value
}

const ACTIONS = ['Pub', 'Sub', 'Get', 'List', 'Create', 'Update', 'Delete', 'All']
const SECRET: Field = { name: 'password', label: t('Secret key'), type: 'new-password' }
const TYPE: Field = { name: 'userType', label: t('Type'), choices: Object.entries(TYPES) }

export function createUser({ clusterName, done }: Target): void {
  const question = {
    title: t('New user'),
    text: t('The secret key is never shown again. A super user has all permissions.'),
    fields: [{ name: 'username', label: t('Name, which is the access key') }, SECRET, TYPE],
    action: t('Create'),
    done,
  }
  confirmChange('createUser', question, (values) => ({ clusterName, ...values }))
}

export function userButtons(user: User, { clusterName, done }: Target): ComponentChild {
  const { username, userType, userStatus } = user
  const caution =
    userType === 'Super'
      ? t('If the brokers sign their own requests as this user, they need it unchanged.')
      : ''
  const fields: Field[] = [
    { ...SECRET, label: t('New secret key, or empty to keep it'), isOptional: true },
    { ...TYPE, value: userType },
    {
      name: 'userStatus',
      label: t('Status'),
      choices: Object.entries(STATUSES),
      value: userStatus,
    },
  ]
  const change = {
    title: t('Change {name}', { name: username }),
    text: caution,
    fields,
    action: t('Change'),
    done,
  }
  const recreation =
    userType === 'Super'
      ? t('A user that broker.conf defines is created again after a restart.')
      : ''
  const drop = {
    title: t('Delete {name}?', { name: username }),
    text: `${t('Its ACL is also deleted, and its keys stop working.')} ${caution} ${recreation}`,
    action: t('Delete'),
    isDanger: true,
    done,
  }
  return buttons(
    () =>
      confirmChange('updateUser', change, (values) => {
        return { clusterName, username, ...changedValues(fields, values) }
      }),
    () => confirmChange('deleteUser', drop, () => ({ clusterName, username })),
  )
}

function permissionFields(entry?: AclEntry): Field[] {
  return [
    {
      name: 'actions',
      label: t('Actions'),
      // A change must not drop an action that only another kind of broker knows.
      flags: [...new Set([...ACTIONS, ...(entry?.actions ?? [])])],
      value: entry?.actions.join() ?? '',
    },
    {
      name: 'decision',
      label: t('Decision'),
      choices: Object.entries(DECISIONS),
      value: entry?.decision ?? 'Allow',
    },
    {
      name: 'sourceIp',
      label: t('Source addresses, such as 10.1.0.0/16, or empty for any'),
      value: entry?.sourceIps?.join(', ') ?? '',
      isOptional: true,
    },
  ]
}

export function createAcl(usernames: readonly string[], { clusterName, done }: Target): void {
  const question = {
    title: t('New ACL entry'),
    text: t(
      "A producer needs Pub on its topics. A consumer needs Sub on its topics and its consumer group. This replaces the user's entries for the same resources.",
    ),
    fields: [
      { name: 'username', label: t('User'), choices: usernames },
      { name: 'resources', label: t('Resources, such as Topic:orders, Group:shop*') },
      ...permissionFields(),
    ],
    action: t('Create'),
    done,
  }
  confirmChange('createAcl', question, ({ username, ...values }) => {
    return { clusterName, subject: `User:${username}`, ...values }
  })
}

export function aclButtons(entry: AclEntry, { clusterName, done }: Target): ComponentChild {
  const { username, resource, policyType } = entry
  const selection = { clusterName, subject: `User:${username}`, resources: resource, policyType }
  const name = t('the entry of {username} for {resource}', { username, resource })
  const fields = permissionFields(entry)
  const change = {
    title: t('Change {name}', { name }),
    fields,
    action: t('Change'),
    done,
    ...ifDeleted(name),
  }
  const drop = { title: t('Delete {name}?', { name }), action: t('Delete'), isDanger: true, done }
  return buttons(
    () =>
      confirmChange('createAcl', change, (values) => ({
        ...selection,
        ...values,
        mustExist: true,
      })),
    () => confirmChange('deleteAcl', drop, () => selection),
  )
}

function buttons(onChange: () => void, onDelete: () => void): ComponentChild {
  return html`<div class="buttons">
    <button onClick=${onChange}>${t('Change')}</button>
    <button class="danger" onClick=${onDelete}>${t('Delete')}</button></div>`
}
