/** Generates docs/reference/mqadmin.md from the commands' own help, so that the two always agree. */
import type { Command } from 'commander'
import { APACHE_COMMANDS } from './apache-output/index.ts'
import { replaced } from './commands/replaced.ts'
import { mqadminProgram } from './main.ts'

/** Relative to the generated page. */
const OPERATE = '../operate'

const HEAD = `# \`mqadmin\` reference

\`mqadmin\` manages a RingLedger or Apache RocketMQ cluster from the command line. It has the
command names and option letters of RocketMQ 5.5's \`mqadmin\`, and needs no Java.
**\`mqadmin COMMAND --help\` shows a command's options and an example.** \`npm run docs\`
generates this page from that help.

The exit code is 0 for success, 1 for a failure and 64 for an invalid command line; \`upgrade\` has
further ones. Scripts should use \`--json\` and exit codes, because texts can change between
releases. A switch also accepts \`true\` or \`false\`, as Apache's does.

Name the cluster with \`-n\`, \`NAMESRV_ADDR\` or \`--context\`. For credentials see
[Security](${OPERATE}/security.md#clients).

Some of Apache's commands are [not supported](#unsupported-commands).
`

const GENERAL_RULES = `
## Incomplete changes

A command checks the cluster before it changes anything. If a name server or a broker then fails, it
finishes on the others, exits with 1, and says what is left:

\`\`\`
mqadmin: the name server at 10.0.0.11:9876 does not respond: …; the change is incomplete
  done: deleted orders on 10.0.0.12:10911
  done: applied on the name server 10.0.0.12:9876, the name server 10.0.0.13:9876
  left: the name server 10.0.0.11:9876
  to finish: remove the cause, and run the same command again; …
\`\`\`

A server that has not responded may still apply the change. Repeating a command also finishes one
that was interrupted. Procedures such as \`spread\`, \`drain\` and \`replaceMember\` also print
how to go back. A broker group that is not registered gets a warning, which does not change the
exit code. So does a stopped replica in \`updateBrokerConfig\`, which is for running brokers.

## Scripts for Apache's \`mqadmin\`

With \`MQADMIN_OUTPUT=apache\` in the environment, these commands print the lines and columns of
RocketMQ 5.5's tool: ${APACHE_COMMANDS.map((name) => `\`${name}\``).join(', ')}.

\`\`\`
$ MQADMIN_OUTPUT=apache mqadmin consumerProgress -g billing | grep 'Diff Total'
Consume Diff Total: 120
\`\`\`

Other commands keep the default output, and so do \`--json\`, \`--dryRun\`, \`--replication\`,
\`--size\` and \`--key\`. Any value but \`apache\` and \`default\` is rejected.
These differences remain:

- A failure exits with 1, and prints a message instead of a Java exception.
- The \`Diff\` of \`consumerProgress\` is the whole [lag](${OPERATE}/lag.md), with
  unacknowledged pops and delayed retries. Without \`-g\`, it also lists consumer groups that have
  no retry topic.
- \`updateTopic\` and \`updateSubGroup\` keep the settings that have no option, and print them.
- Long names are not truncated, and rows may come in another order.
`

const COMMANDS_HEAD = `
| Command | Purpose |
|---|---|
`

/** By the first command of each, in the order of the help text. */
const SUBJECTS: ReadonlyMap<string, string> = new Map([
  ['clusterList', 'Health and statistics'],
  ['getBrokerConfig', 'Broker settings'],
  ['spread', 'Scaling and live migration'],
  ['electMaster', 'Replicas'],
  ['giveUpEntry', 'The log'],
  ['getNamesrvConfig', 'Name servers'],
  ['exportMetadata', 'Exports'],
  ['topicList', 'Topics'],
  ['groupList', 'Consumer groups'],
  ['consumerProgress', 'Lag and clients'],
  ['resetOffsetByTime', 'Offsets and delivery'],
  ['getColdDataFlowCtrInfo', 'Quotas and throughput'],
  ['queryMsgById', 'Finding messages'],
  ['sendMessage', 'Sending and reading'],
  ['createUser', 'Users and ACLs'],
  ['deadLetterList', 'Dead letters and transactions'],
  ['getBrokerLiteInfo', 'Lite topics'],
  ['tier', 'Tiered storage'],
  ['site', 'Standby sites'],
  ['upgrade', 'Offline migration'],
  ['store', 'Disaster recovery'],
  ['context', 'The command line'],
])

export function mqadminDoc(): string {
  const sink = { write: () => {} }
  const program = mqadminProgram({ stdout: sink, stderr: sink }, {}, () => {})
  const all = withSubcommands(program).filter((command) => !(command.name() in replaced))
  const lines = all.map((command) => {
    const name = fullName(command)
    const subject = SUBJECTS.get(name)
    const head = subject === undefined ? '' : `\n## ${subject}\n${COMMANDS_HEAD}`
    if (command.commands.length > 0) return head
    return head + row([`\`${name}\``, prose(command.description())])
  })
  return [
    HEAD,
    GENERAL_RULES,
    ...lines,
    '\n## Unsupported commands\n\nEach of these exits with 1 and prints the alternative.\n\n',
    ...unsupportedItems(),
  ].join('')
}

function unsupportedItems(): string[] {
  const byReason = Map.groupBy(Object.entries(replaced), ([, reason]) => reason)
  return Array.from(byReason, ([reason, entries]) => {
    return `- ${entries.map(([name]) => `\`${name}\``).join(', ')}: ${prose(reason)}\n`
  })
}

function withSubcommands(parent: Command): Command[] {
  return parent.commands.flatMap((command) => [command, ...withSubcommands(command)])
}

function fullName(command: Command): string {
  const { parent } = command
  return parent?.parent ? `${fullName(parent)} ${command.name()}` : command.name()
}

/** Help is plain text, in which Markdown would take `*` and `<` for markup. */
function prose(text: string): string {
  return text.replace(/[*<]/g, '\\$&')
}

function row(cells: readonly string[]): string {
  return `| ${cells.map((cell) => cell.replaceAll('|', '\\|')).join(' | ')} |\n`
}
