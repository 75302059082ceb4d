/** Parses a namesrv.conf into a name server's settings, by the same rules as a broker.conf. */

import {
  type ConfigRemarks,
  formatSettings,
  listenAddressFor,
  pushAll,
  readSettings,
  type SettingValues,
  textSetting,
} from '@ringledger/base'
import {
  knownBrokerAddresses,
  liveSchema,
  type NameServerOptions,
  startSchema,
} from '@ringledger/name-server'
import { alternateProblem, SignerSchema, usersIn } from '@ringledger/settings'
import { confineNameServer, loopbackNote, staysOnLoopback } from './access/anonymous.ts'
import { type ConfigEnvironment, systemEnvironment } from './environment.ts'
import { NAME_SERVER_KEYS } from './known-keys.ts'
import { resolveStorePath } from './paths.ts'
import { formatRemarks, originOf, readConfigSource, reject, writtenEntry } from './source.ts'
import { isTlsKey, readTlsSettings, writtenTls } from './tls/tls-config.ts'
import { checkJavaOptions, withoutUnsupportedFeatures } from './unsupported-features.ts'

export interface NameServerConfig {
  readonly options: NameServerOptions & { kvConfigPath: string }
  /** One line each, with file and line number. */
  readonly warnings: readonly string[]
  /** Every key with the value it has, sorted by key. */
  readonly effective: ReadonlyMap<string, string>
  /** For the log, when the name server listens. */
  readonly note: string | undefined
}

const schema = {
  ...new SignerSchema(),
  ...startSchema,
  kvConfigPath: textSetting({
    doc: 'File of the KV configuration, which also records the brokers that have registered.',
    defaultValue: '${user.home}/namesrv/kvConfig.json',
  }),
  configStorePath: textSetting({
    doc: 'Has no effect: mqadmin updateNamesrvConfig writes to the file named by -c.',
    defaultValue: '',
  }),
  rocketmqHome: textSetting({ doc: 'Replaces ${ROCKETMQ_HOME} in paths.', defaultValue: '' }),
  ...liveSchema,
}
type NameServerKeys = SettingValues<typeof schema>

/** Every setting of a namesrv.conf except those of TLS. */
export const nameServerSchema: object = schema

const OUR_KEYS: ReadonlySet<string> = new Set(Object.keys(schema))
/** Turning the failover alias of 0.7.0 off left this key in namesrv.conf. */
const ALIAS_KEY = 'standInEnable'

/**
 * Reads the file at `path`, or uses the defaults without one. `overrides`, from the command line,
 * take precedence.
 * @throws LedgerError BAD_CONFIG naming every problem with file and line.
 */
export function loadNameServerConfig(
  path: string | undefined,
  overrides: Readonly<Record<string, string>> = {},
  environment: ConfigEnvironment = systemEnvironment(),
): NameServerConfig {
  const source = readConfigSource(path, overrides)
  const remarks: ConfigRemarks = {
    problems: [...source.problems],
    warnings: [...(source.warnings ?? [])],
  }
  checkJavaOptions(environment.variables, remarks)
  const entries = withoutUnsupportedFeatures(source.entries, remarks, OUR_KEYS)
  const tls = readTlsSettings(entries, environment.variables, remarks)
  for (const { key, line } of entries) {
    if (key !== ALIAS_KEY) continue
    const message = `"${key}" has no effect; remove it, and see docs/operate/failover.md`
    remarks.warnings.push({ line, message })
  }
  const others = entries.filter(({ key }) => !isTlsKey(key) && key !== ALIAS_KEY)
  const read = readSettings(schema, others, NAME_SERVER_KEYS)
  pushAll(remarks.problems, read.problems)
  pushAll(remarks.warnings, read.warnings)
  const keys = { ...read.values }
  keys.rocketmqHome ||= environment.variables.ROCKETMQ_HOME ?? ''
  const variables = { ...environment, rocketmqHome: keys.rocketmqHome }
  resolveStorePath(keys, 'kvConfigPath', writtenEntry(source, 'kvConfigPath'), variables, remarks)
  if (staysOnLoopback(keys)) {
    const known = (): string[] => knownBrokerAddresses(keys.kvConfigPath)
    keys.bindAddress = confineNameServer(keys, known, source, environment, remarks)
  }
  const { configFile, commandLineKeys } = originOf(source)
  keys.configStorePath = configFile ?? ''
  if (keys.authenticationEnabled && usersIn(keys).length === 0) {
    const line = read.lines.get('authenticationEnabled') ?? 0
    const message =
      'authenticationEnabled=true without a user: set innerClientAuthenticationCredentials as on the brokers'
    remarks.problems.push({ line, message })
  }
  const message = alternateProblem(keys)
  if (message !== undefined) {
    remarks.problems.push({ line: read.lines.get('innerClientAlternateCredentials') ?? 0, message })
  }
  if (remarks.problems.length > 0) reject(source, remarks.problems)
  return {
    options: {
      ...toOptions(keys, environment),
      ...(configFile !== undefined && { configStorePath: configFile }),
      commandLineKeys,
      tls: tls.server,
      brokerTls: tls.client,
    },
    warnings: formatRemarks(source, remarks.warnings),
    effective: new Map([...formatSettings(schema, keys), ...writtenTls(entries)]),
    note: loopbackNote(keys, source),
  }
}

function toOptions(
  keys: NameServerKeys,
  { address }: ConfigEnvironment,
): NameServerConfig['options'] {
  const { listenPort, bindAddress, serverChannelMaxIdleTimeSeconds, ...rest } = keys
  const { kvConfigPath, configStorePath: _file, rocketmqHome: _home, ...others } = rest
  const {
    authenticationEnabled,
    allowAnonymous: _anonymous,
    initAuthenticationUser: _user,
    innerClientAuthenticationCredentials: _inner,
    innerClientAlternateCredentials: _alternate,
    ...settings
  } = others
  return {
    listenPort,
    host: listenAddressFor(bindAddress, [address]),
    idleTimeoutMs: serverChannelMaxIdleTimeSeconds * 1_000,
    kvConfigPath,
    settings,
    users: authenticationEnabled ? usersIn(keys) : undefined,
  }
}
