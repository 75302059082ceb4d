/** The authentication and authorization settings of `broker-keys.ts`, with RocketMQ's names. */
import {
  booleanSetting,
  type Setting,
  type SettingValues,
  secretSetting,
  textSetting,
} from '@ringledger/base'
import { asJsonObject, type Credentials, parseLenientJson } from '@ringledger/protocol'

/** Access control settings. They contain secrets and must never be displayed. */
export interface AccessSettings {
  /** Every request needs a signature. False: only user and ACL management requests do. */
  readonly authenticationEnabled: boolean
  /** Every request is also checked against the ACLs. */
  readonly authorizationEnabled: boolean
  /** Request codes that need no signature. */
  readonly authenticationWhitelist: readonly number[]
  /** Request codes that need no permission. */
  readonly authorizationWhitelist: readonly number[]
  /** Super users that the first start creates. */
  readonly firstUsers: readonly Credentials[]
  /** The credentials with which brokers sign their requests within the cluster. */
  readonly innerCredentials?: Credentials
  /** Accepted like `innerCredentials` while those are being changed. Nothing is signed with them. */
  readonly alternateCredentials?: Credentials
}

const USER_FIELDS = ['username', 'password'] as const
const CREDENTIAL_FIELDS = ['accessKey', 'secretKey'] as const
type FieldNames = readonly [name: string, secret: string]

/** The subset that a name server uses: the users who may make changes. */
export class SignerSchema {
  readonly authenticationEnabled: Setting<boolean> = booleanSetting({
    doc: 'Require every request to be signed by a user (docs/operate/security.md).',
    defaultValue: false,
  })
  readonly allowAnonymous: Setting<boolean> = booleanSetting({
    doc: 'Serve other hosts although authentication is off, so that everybody who reaches a port has full access. Otherwise such a server listens only on loopback (docs/operate/anonymous-access.md). It has no effect with authentication. RingLedger only.',
    defaultValue: false,
  })
  readonly initAuthenticationUser: Setting<string> = secretSetting({
    doc: 'The initial super user, `{"username":"…","password":"…"}`.',
    defaultValue: '',
    check: (text) => problemOf(text, USER_FIELDS),
  })
  readonly innerClientAuthenticationCredentials: Setting<string> = secretSetting({
    doc: 'The super user with which brokers sign requests to each other and to name servers, `{"accessKey":"…","secretKey":"…"}`; equal on all brokers and name servers. Replicas also prove its secret to each other.',
    defaultValue: '',
    check: (text) => problemOf(text, CREDENTIAL_FIELDS),
  })
  readonly innerClientAlternateCredentials: Setting<string> = secretSetting({
    doc: 'Another user that is accepted like innerClientAuthenticationCredentials, while those are being changed (docs/operate/security.md#changing-secret-keys). RingLedger only.',
    defaultValue: '',
    check: (text) => problemOf(text, CREDENTIAL_FIELDS),
  })
}

export class AccessSchema extends SignerSchema {
  readonly allowReplicasWithoutSecret: Setting<boolean> = booleanSetting({
    doc: 'Admit replicas that do not prove the secret of innerClientAuthenticationCredentials, as for a downgrade to 0.7.0. Whoever reaches the replication port can then read and change the log (docs/operate/security.md#replication-ports). RingLedger only.',
    defaultValue: false,
  })
  readonly authorizationEnabled: Setting<boolean> = booleanSetting({
    doc: 'Check every request against the ACLs. Requires authenticationEnabled=true.',
    defaultValue: false,
  })
  readonly authenticationWhitelist: Setting<string> = textSetting({
    doc: 'Request codes that need no signature, separated by commas.',
    defaultValue: '',
    check: checkCodes,
  })
  readonly authorizationWhitelist: Setting<string> = textSetting({
    doc: 'Request codes that need no permission, separated by commas.',
    defaultValue: '',
    check: checkCodes,
  })
  readonly aclEnable: Setting<boolean> = booleanSetting({
    doc: 'Use the ACL files of RocketMQ 4, `conf/plain_acl.yml` and `conf/acl/*.yml` below `rocketmqHome` (docs/operate/security.md).',
    defaultValue: false,
  })
}

type SignerKeys = SettingValues<SignerSchema>
type AccessKeys = SettingValues<AccessSchema>

/** The super users in the settings. */
export function usersIn(keys: SignerKeys): Credentials[] {
  return [
    credentialsIn(keys.initAuthenticationUser, USER_FIELDS),
    credentialsIn(keys.innerClientAuthenticationCredentials, CREDENTIAL_FIELDS),
    credentialsIn(keys.innerClientAlternateCredentials, CREDENTIAL_FIELDS),
  ].filter((user) => user !== undefined)
}

/** The credentials that another broker of the cluster may have used. */
export function acceptedCredentials(access: AccessSettings | undefined): Credentials[] {
  return [access?.innerCredentials, access?.alternateCredentials].filter((one) => one !== undefined)
}

/** Why the alternate credentials could never be accepted; undefined if they can. */
export function alternateProblem(keys: SignerKeys): string | undefined {
  const alternate = credentialsIn(keys.innerClientAlternateCredentials, CREDENTIAL_FIELDS)
  const first = usersIn(keys).find(({ accessKey }) => accessKey === alternate?.accessKey)
  if (first?.secretKey === alternate?.secretKey) return undefined
  return 'innerClientAlternateCredentials needs an accessKey of its own, because a user has only one secret key'
}

/** Empty when the broker runs without authentication. */
export function accessOf(keys: AccessKeys): { access?: AccessSettings } {
  const firstUsers = usersIn(keys)
  const inner = credentialsIn(keys.innerClientAuthenticationCredentials, CREDENTIAL_FIELDS)
  const alternate = credentialsIn(keys.innerClientAlternateCredentials, CREDENTIAL_FIELDS)
  if (!keys.authenticationEnabled && !keys.aclEnable && firstUsers.length === 0) return {}
  return {
    access: {
      // Users who are in no file are checked like those of RocketMQ 5.
      authenticationEnabled: keys.authenticationEnabled || keys.aclEnable,
      authorizationEnabled: keys.authorizationEnabled || keys.aclEnable,
      authenticationWhitelist: codesIn(keys.authenticationWhitelist),
      authorizationWhitelist: codesIn(keys.authorizationWhitelist),
      firstUsers,
      ...(inner === undefined ? {} : { innerCredentials: inner }),
      ...(alternate === undefined ? {} : { alternateCredentials: alternate }),
    },
  }
}

function problemOf(text: string, names: FieldNames): string | undefined {
  if (credentialsIn(text, names) !== undefined) return undefined
  return `must be {"${names[0]}":"…","${names[1]}":"…"}, both filled in`
}

function credentialsIn(text: string, [name, secret]: FieldNames): Credentials | undefined {
  if (text === '') return undefined
  try {
    const fields = asJsonObject(parseLenientJson(text), 'the value')
    const accessKey = fields[name]
    const secretKey = fields[secret]
    const isWhole = typeof accessKey === 'string' && typeof secretKey === 'string'
    return isWhole && accessKey !== '' && secretKey !== '' ? { accessKey, secretKey } : undefined
  } catch {
    return undefined
  }
}

function checkCodes(text: string): string | undefined {
  const isList = text.split(',').every((code) => /^\s*\d{1,9}\s*$/.test(code))
  return isList ? undefined : 'must be request codes, separated by commas'
}

function codesIn(text: string): number[] {
  return text
    .split(',')
    .filter((code) => code.trim() !== '')
    .map(Number)
}
