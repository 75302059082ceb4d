/** createAcl, updateAcl, deleteAcl, getAcl, listAcl and copyAcl: manage users' permissions. */

import {
  type AclEntry,
  AclSyntaxError,
  entryText,
  isSameEntry,
  keyOf,
  parsePolicies,
  parsePolicyType,
  parseResource,
  policiesOf,
  resourceProblem,
  splitResources,
  splitWords,
} from '@ringledger/acl'
import { pushAll } from '@ringledger/base'
import { jsonBody, RequestCode } from '@ringledger/protocol'
import type { Admin } from '../../client/admin.ts'
import { changeBrokers } from '../../client/change.ts'
import { type AdminCommand, ON_BROKERS, type OptionSpec, oneOf } from '../../client/command.ts'
import { UsageError } from '../../client/errors.ts'
import { answerOf, factOrDenial } from '../../client/fact.ts'
import {
  MUST_EXIST,
  type Precondition,
  preconditionFields,
  targetsUnder,
} from '../../client/precondition.ts'
import type { TextSink, View } from '../../client/view.ts'
import { copyAcls, entriesIn, permissionsAt, usersAt } from '../../queries/access-tables.ts'
import { aclTable, type StoredEntry, warningLines, warningsAbout } from '../../queries/acl-view.ts'
import { leadersOf } from '../../queries/queries.ts'
import { appliedView, copiedView, type OnBrokers, selectedUsers } from './users.ts'

interface PermissionsOptions extends OnBrokers, Precondition {
  readonly subject: string
  readonly resources: string
  readonly actions: string
  readonly decision: string
  readonly sourceIp?: string
  readonly policyType?: string
}

const subject: OptionSpec = {
  flags: '-s, --subject <user>',
  description: 'the user, as User:name',
  required: true,
  parse: parseSubject,
}
const POLICY_TYPE: OptionSpec = {
  flags: '--policyType <type>',
  description: 'Custom if omitted, or Default, which applies where no custom entry matches',
  parse: oneOf('Custom', 'Default'),
}
const PERMISSIONS: readonly OptionSpec[] = [
  subject,
  {
    flags: '-r, --resources <list>',
    description: 'Topic:name, Group:prefix*, Cluster:* or *, separated by commas',
    isList: true,
    required: true,
  },
  {
    flags: '-a, --actions <list>',
    description: 'Pub, Sub, Create, Update, Delete, Get, List or All, separated by commas',
    isList: true,
    required: true,
  },
  {
    flags: '-d, --decision <word>',
    description: 'Allow or Deny',
    required: true,
    parse: oneOf('Allow', 'Deny'),
  },
  {
    flags: '-i, --sourceIp <list>',
    description: 'only from these addresses or networks',
    isList: true,
  },
  POLICY_TYPE,
  MUST_EXIST,
  ...ON_BROKERS,
]

function parseSubject(text: string): string {
  if (/^user:./i.test(text)) return text.replace(/^user/i, 'User')
  throw new UsageError(`'${text}' must have the form User:name`)
}

/** Apache's brokers would drop what they do not understand. */
function parsed<Result>(parse: () => Result): Result {
  try {
    return parse()
  } catch (error) {
    throw error instanceof AclSyntaxError ? new UsageError(error.message) : error
  }
}

function typedEntries({
  resources,
  actions,
  decision,
  sourceIp,
  policyType,
}: PermissionsOptions): AclEntry[] {
  const sourceIps = sourceIp === undefined ? undefined : splitWords(sourceIp)
  if (sourceIps?.length === 0)
    throw new UsageError('the list of source addresses is empty; omit it to match every address')
  const entries = splitResources(resources).map((resource) => ({
    resource,
    actions: splitWords(actions),
    sourceIps,
    decision,
  }))
  if (entries.length === 0) throw new UsageError('the list of resources is empty')
  return parsed(() => parsePolicies([{ policyType, entries }]))
}

/** By broker, without those that do not answer: a user may change ACLs without reading them. */
async function aclsOf(
  admin: Admin,
  brokers: readonly string[],
  user: string,
): Promise<Map<string, StoredEntry[]>> {
  const acls = new Map<string, StoredEntry[]>()
  for (const broker of brokers) {
    const all = answerOf(await factOrDenial(permissionsAt(admin, broker, { subjectFilter: user })))
    const entries = all?.filter((acl) => acl.subject === user).flatMap(entriesIn)
    if (entries)
      acls.set(
        broker,
        entries.map((entry) => ({ broker, subject: user, ...entry })),
      )
  }
  return acls
}

async function superUserWarnings(admin: Admin, broker: string, user: string): Promise<string[]> {
  const name = user.slice('User:'.length)
  const users = answerOf(await factOrDenial(usersAt(admin, broker, name)))
  const isSuper = users?.some(({ username, userType }) => username === name && userType === 'Super')
  return isSuper ? [`${user} is a super user, to whom no Deny applies`] : []
}

function changeView(
  brokers: readonly string[],
  tables: Record<string, StoredEntry[]>,
  warnings: readonly string[],
  progress: TextSink | undefined,
): View {
  progress?.write(warningLines(warnings))
  const shown = Object.entries(tables).filter(([, entries]) => entries.length > 0)
  return {
    json: { brokers, ...tables, warnings: [...new Set(warnings)] },
    sections: [
      ...appliedView(brokers).sections,
      ...shown.map(([title, entries]) => aclTable(entries, title)),
    ],
  }
}

function change(name: string, summary: string, code: number): AdminCommand<PermissionsOptions> {
  return {
    name,
    summary,
    options: PERMISSIONS,
    example: `${name} -c RaftCluster -s User:shop -r Topic:orders -a Pub,Sub -d Allow`,
    async run(admin, options, progress) {
      const typed = typedEntries(options)
      const leaders = await leadersOf(admin, options)
      const before = await aclsOf(admin, leaders, options.subject)
      const all = leaders.map((address) => {
        // A broker that does not show its entries decides alone.
        const keys = new Set((before.get(address) ?? typed).map(keyOf))
        return { address, current: typed.every((one) => keys.has(keyOf(one))) || undefined }
      })
      const name = `the entry of ${options.subject} for ${options.resources}`
      const brokers = (await targetsUnder(options, name, all)).map(({ address }) => address)
      const ext = { subject: options.subject }
      await changeBrokers(admin, brokers, {
        code,
        ext: { ...ext, ...preconditionFields(options) },
        body: jsonBody({ ...ext, policies: policiesOf(typed) }),
      })
      const after = await aclsOf(admin, brokers, options.subject)
      const byKey = new Map(typed.map((entry) => [keyOf(entry), entry]))
      const isTyped = (entry: AclEntry): boolean => isSameEntry(entry, byKey.get(keyOf(entry)))
      const replaced = [...before.values()]
        .flat()
        .filter((entry) => byKey.has(keyOf(entry)) && !isTyped(entry))
      const stored = [...after.values()].flat().filter(isTyped)
      const warnings = stored.flatMap((entry) =>
        warningsAbout(entry, after.get(entry.broker) ?? []),
      )
      for (const broker of brokers) {
        if (options.decision === 'Deny')
          pushAll(warnings, await superUserWarnings(admin, broker, options.subject))
        // A follower forwards the change, and may not have applied it yet.
        if (after.get(broker)?.filter(isTyped).length === typed.length) continue
        warnings.push(
          `${broker} has accepted "${typed.map(entryText).join('; ')}", but does not show it; check it with getAcl`,
        )
      }
      return changeView(brokers, { stored, replaced }, warnings, progress)
    },
  }
}

export const createAcl: AdminCommand<PermissionsOptions> = change(
  'createAcl',
  'Grant permissions to a user, replacing those on the same resources.',
  RequestCode.AUTH_CREATE_ACL,
)
export const updateAcl: AdminCommand<PermissionsOptions> = change(
  'updateAcl',
  'Same as createAcl.',
  RequestCode.AUTH_UPDATE_ACL,
)

export const deleteAcl: AdminCommand<
  OnBrokers & { subject: string; resources?: string; policyType?: string }
> = {
  name: 'deleteAcl',
  summary: 'Revoke permissions from a user.',
  options: [
    subject,
    {
      flags: '-r, --resources <resource>',
      description: 'only those on this resource',
      isList: true,
    },
    POLICY_TYPE,
    ...ON_BROKERS,
  ],
  example: 'deleteAcl -c RaftCluster -s User:shop -r Topic:orders',
  async run(admin, options, progress) {
    const { resources: typed, policyType } = options
    // The broker would delete the entries of both policies.
    if (policyType && !typed) throw new UsageError('--policyType needs -r')
    const leaders = await leadersOf(admin, options)
    const before = await aclsOf(admin, leaders, options.subject)
    const all = [...before.values()].flat()
    // An invalid resource can be deleted where it is stored, and is rejected elsewhere.
    const invalid = all.filter(
      ({ resource }) => resource === typed && resourceProblem({ resource, decision: 'Allow' }),
    )
    const resource =
      typed === undefined || invalid.length > 0
        ? typed
        : parsed(() => parseResource(typed, 'Allow'))
    const brokers = leaders.filter(
      (address) =>
        invalid.length === 0 ||
        !before.has(address) ||
        invalid.some(({ broker }) => broker === address),
    )
    const ext = {
      subject: options.subject,
      ...(resource && { resource }),
      ...(policyType && { policyType }),
    }
    await changeBrokers(admin, brokers, { code: RequestCode.AUTH_DELETE_ACL, ext })
    const key = resource && keyOf({ resource, policyType: parsePolicyType(policyType) })
    const deleted = all.filter((entry) => key === undefined || keyOf(entry) === key)
    const isUnchanged = deleted.length === 0 && before.size === leaders.length
    const warnings = isUnchanged
      ? [`${options.subject} had no such entry, so its permissions are unchanged`]
      : []
    return changeView(brokers, { deleted }, warnings, progress)
  },
}

type Fields = Readonly<Record<string, unknown>>

async function showPermissions(
  admin: Admin,
  options: OnBrokers,
  ext: Record<string, string>,
  progress: TextSink | undefined,
  isMeant: (acl: Fields) => boolean = () => true,
): Promise<View> {
  const found: Fields[] = []
  const shown: StoredEntry[] = []
  const warnings: string[] = []
  for (const broker of await leadersOf(admin, options)) {
    for (const acl of (await permissionsAt(admin, broker, ext)).filter(isMeant)) {
      found.push({ broker, ...acl })
      const entries = entriesIn(acl).map((entry) => ({
        broker,
        subject: String(acl.subject),
        ...entry,
      }))
      pushAll(shown, entries)
      // A part of an ACL does not tell what is allowed.
      const all = ext.resourceFilter ? [] : entries
      if (progress)
        pushAll(
          warnings,
          entries.flatMap((entry) => warningsAbout(entry, all)),
        )
    }
  }
  progress?.write(warningLines(warnings))
  return { json: found, sections: [aclTable(shown)] }
}

export const getAcl: AdminCommand<OnBrokers & { readonly subject: string }> = {
  name: 'getAcl',
  summary: 'Show the ACL of a user.',
  options: [subject, ...ON_BROKERS],
  example: 'getAcl -c RaftCluster -s User:shop',
  run: (admin, options, progress) =>
    showPermissions(admin, options, {}, progress, (acl) => acl.subject === options.subject),
}

export const listAcl: AdminCommand<OnBrokers & { subject?: string; resource?: string }> = {
  name: 'listAcl',
  summary: 'List the ACLs of all users.',
  options: [
    { flags: '-s, --subject <text>', description: 'filter by a part of the user, User:name' },
    { flags: '-r, --resource <text>', description: 'filter by a part of the resource' },
    ...ON_BROKERS,
  ],
  example: 'listAcl -c RaftCluster -r Topic:orders',
  run: (admin, options, progress) =>
    showPermissions(
      admin,
      options,
      {
        subjectFilter: options.subject ?? '',
        resourceFilter: options.resource ?? '',
      },
      progress,
    ),
}

interface CopyOptions {
  readonly fromBroker: string
  readonly toBroker: string
  readonly subjects?: string
}

export const copyAcl: AdminCommand<CopyOptions> = {
  name: 'copyAcl',
  summary: 'Copy ACLs to another broker that has the same users.',
  options: [
    {
      flags: '-f, --fromBroker <address>',
      description: 'source broker, host:port',
      required: true,
    },
    { flags: '-t, --toBroker <address>', description: 'target broker, host:port', required: true },
    { flags: '-s, --subjects <users>', description: 'only these, User:a,User:b', isList: true },
  ],
  example: 'copyAcl -f 10.0.0.1:10911 -t 10.0.0.9:10911',
  async run(admin, { fromBroker, toBroker, subjects }) {
    const wanted = await selectedUsers(admin, fromBroker, subjects, 'User:')
    return copiedView('User', await copyAcls(admin, fromBroker, toBroker, wanted))
  },
}
