/**
 * Generates docs/reference/settings.md and docs/reference/name-server-settings.md from the schemas
 * of the settings, so that pages and code always agree.
 */

import type { Setting } from '@ringledger/base'
import { liveSchema } from '@ringledger/name-server'
import { brokerSchema } from '@ringledger/settings'
import { nameServerSchema } from './name-server-config.ts'
import { tlsSchema } from './tls/tls-keys.ts'

type Row = readonly [key: string, setting: Setting<unknown>]

/** Targets of links, as seen from the generated pages. */
const OPERATE = '../operate'
const SETTINGS_PAGE = 'settings.md'

const TABLE_HEAD = `| Key | Default | Range | Meaning |
|---|---|---|---|
`

const HEAD = `# Broker settings

\`broker.conf\` uses Apache RocketMQ's format and spelling, including \`dLeger\` without a second d.
\`mqbroker -c broker.conf -p\` prints the effective configuration, and \`key=value\` arguments
override the file. \`npm run docs\` generates this page. The name server has
[its own settings](name-server-settings.md).

- A setting of RocketMQ 4.0 to 5.5 that is not listed here is ignored with a warning. If ignoring it
  would remove a protection, it is rejected instead.
- Old spellings, empty values, quotes or comments around a value, and out-of-range ratios, periods
  and limits are accepted with a warning that names the value used.
- A duration that looks like seconds instead of milliseconds, such as \`transactionTimeOut=20\`,
  is used as written, with a warning.
- Keys and values must be UTF-8. A byte order mark and comments in GBK are accepted.
- Unknown keys, invalid values and contradictory settings prevent the start. All of them are
  reported at once, with file and line.
- Settings marked † are RingLedger's own, and Apache RocketMQ ignores them.
- Settings marked ↻ can be [changed without a restart](#change-a-running-broker).
`

/** The heading of each section, by the first key of the schema that belongs to it. */
const SECTIONS: Readonly<Record<string, string>> = {
  brokerClusterName: 'Identity and network',
  enableDLegerCommitLog: 'Replication and failover',
  threads: 'Threads and memory',
  storePathRootDir: 'Storage and durability',
  fileReservedTime: 'Retention and disk usage',
  objectStoreBucket: 'Continuous backup',
  maxMessageSize: 'Topics, producers and consumers',
  rejectTransactionMessage: 'Transactions, timers, light queues and POP',
  authenticationEnabled: 'Authentication and authorization',
  metricsExporterType: 'Metrics',
}

const TLS_HEAD = `
## TLS

[TLS encryption](${OPERATE}/tls.md) explains these settings. They are read from these sources, in
order of precedence: \`broker.conf\` or \`namesrv.conf\`; \`/etc/rocketmq/tls.properties\` or the
file named by \`tls.config.file\`; \`-Dkey=value\` in \`JAVA_OPT\`.

${TABLE_HEAD}`

const LIVE = `
## Change a running broker

\`\`\`
mqadmin updateBrokerConfig -b 10.0.0.1:10911 -k fileReservedTime -v 48
mqadmin updateBrokerConfig -c DefaultCluster -k fileReservedTime -v 48
\`\`\`

\`-b\` changes one broker, and \`-c\` all brokers of a cluster. The value is validated as in the
file. The broker also writes it to its configuration file and leaves the other lines unchanged. If
it has no writable file, as with a Kubernetes ConfigMap, the value applies only until the next
restart, and the response has code 10.

Apache's \`mqadmin\` shows that response as an exception, and with \`-c\` it changes only
the leaders.
`

const NAME_SERVER_HEAD = `# Name server settings

\`mqnamesrv -c namesrv.conf\` reads these settings by the same rules as a
[broker](${SETTINGS_PAGE}), and \`-p\` prints the effective configuration. The name server
also takes the [TLS settings](${SETTINGS_PAGE}#tls) and \`proxyProtocolFrom\`.
\`npm run docs\` generates this page.

Settings marked † are RingLedger's own. Those marked ↻ can be changed without a restart, and the
name server then writes the new value to its configuration file:

\`\`\`
mqadmin updateNamesrvConfig -k orderMessageEnable -v true
\`\`\`

${TABLE_HEAD}`

/** The name server shares these settings with the broker, but they mean less there. */
const NAME_SERVER_MEANINGS: Readonly<Record<string, string>> = {
  authenticationEnabled:
    'Accept registrations and other changes only from the users below, and list topics only for users. Everybody may read routes (docs/operate/security.md#name-servers). RingLedger only.',
  initAuthenticationUser: 'The administrator, `{"username":"…","password":"…"}`.',
}

export function settingsDoc(): string {
  const rows = rowsOf(brokerSchema).map((row) => {
    const heading = SECTIONS[row[0]]
    return `${heading === undefined ? '' : `\n## ${heading}\n\n${TABLE_HEAD}`}${line(row)}`
  })
  return HEAD + rows.join('') + TLS_HEAD + rowsOf(tlsSchema).map(line).join('') + LIVE
}

export function nameServerSettingsDoc(): string {
  const rows = rowsOf(nameServerSchema).map(([key, setting]) => {
    const doc = NAME_SERVER_MEANINGS[key] ?? setting.doc
    return line([key, { ...setting, doc, isLive: key in liveSchema }])
  })
  return NAME_SERVER_HEAD + rows.join('')
}

function rowsOf(schema: object): Row[] {
  return Object.entries(schema)
}

function line([key, setting]: Row): string {
  const value = setting.format(setting.defaultValue)
  const shown = value === '' ? '' : `\`${value}\``
  const doc = setting.doc
    .replace(/ ?RingLedger only\./, '')
    .replaceAll('|', '\\|')
    .replace(/<(\w+)>/g, '&lt;$1&gt;')
  const marks = `${setting.isLive ? '↻' : ''}${setting.doc.includes('RingLedger only.') ? '†' : ''}`
  const range = `${setting.range ?? ''} ${setting.unit ?? ''}`.trim()
  return `| \`${key}\`${marks} | ${shown} | ${range} | ${doc} |\n`
}
