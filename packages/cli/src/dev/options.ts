/** The command line of `ringledger dev`. */
import { checkAdvertised, checkBindAddress, type HostPort, parseHostPort } from '@ringledger/base'
import { readOverrides } from '@ringledger/config/source'
import type { Declarations } from '@ringledger/messaging'
import { Command, InvalidArgumentError } from 'commander'
import { DEFAULT_CONSOLE_PORT, readPort } from '../commands/console.ts'

export const DEV_SUMMARY = 'run a broker for development and tests, in one foreground process'
const NAME_SERVER_PORT = 9876
const BROKER_PORT = 10911
const TOPIC_TYPES = ['NORMAL', 'FIFO', 'DELAY', 'TRANSACTION', 'PRIORITY', 'LITE']

/** A topic or a consumer group, written as `name[:TYPE][,attribute=value…]`. */
export interface Declaration {
  readonly name: string
  readonly type: string | undefined
  readonly attributes: readonly (readonly [name: string, value: string])[]
}

/** A port of 0 means any free one. */
export interface DevOptions {
  readonly topic: readonly Declaration[]
  readonly group: readonly Declaration[]
  readonly declare: readonly Declarations[]
  readonly dir?: string
  readonly port: number
  readonly brokerPort: number
  readonly consolePort: number
  readonly sqsPort?: number
  readonly host: string
  readonly advertise?: HostPort
  readonly onDemand: boolean
  readonly json?: boolean
  readonly stopOnEof?: boolean
  readonly settings: Readonly<Record<string, string>>
}

export function devCommand(): Command {
  return new Command('ringledger dev')
    .description(DEV_SUMMARY)
    .argument('[key=value...]', 'broker settings (docs/reference/settings.md)')
    .option(
      '--topic <name[:TYPE]>',
      `create a topic; repeatable. TYPE: ${TOPIC_TYPES.join(', ')}`,
      declarationsOf(TOPIC_TYPES),
    )
    .option(
      '--group <name[:FIFO]>',
      'create a consumer group; repeatable',
      declarationsOf(['FIFO']),
    )
    .option('--declare <json>', 'topics and groups, as for declare() in Node.js', readDeclarations)
    .option('--no-on-demand', 'create no topic or consumer group when a client asks for a route')
    .option('--dir <directory>', 'keep the data there (default: temporary)', readDirectory)
    .option('--port <port>', 'name server port; 0 for free ports', readPort, NAME_SERVER_PORT)
    .option('--broker-port <port>', `remoting and gRPC port (default: ${BROKER_PORT})`, readPort)
    .option('--console-port <port>', `HTTP port (default: ${DEFAULT_CONSOLE_PORT})`, readPort)
    .option('--sqs-port <port>', 'also serve SQS clients there, usually 9324', readPort)
    .option('--host <address>', 'address to listen on; 0.0.0.0 for all', readHost, '127.0.0.1')
    .option('--advertise <host:port>', 'the broker port as mapped by a container', readAdvertised)
    .option('--json', 'print the addresses as one line of JSON')
    .option('--stop-on-eof', 'stop when stdin closes, as it does when the parent process exits')
    .addHelpText(
      'after',
      '\nAttributes follow after commas:\n' +
        '  ringledger dev --topic chats:LITE --group readers,lite.bind.topic=chats',
    )
}

/** @throws LedgerError BAD_CONFIG for a word that is neither an option nor a setting */
export function readDevOptions(command: Command, argv: readonly string[]): DevOptions {
  const given = command
    .parse(argv, { from: 'user' })
    .opts<Partial<DevOptions> & Pick<DevOptions, 'port' | 'host' | 'onDemand'>>()
  const options = {
    topic: [],
    group: [],
    declare: [],
    brokerPort: given.port === 0 ? 0 : BROKER_PORT,
    consolePort: given.port === 0 ? 0 : DEFAULT_CONSOLE_PORT,
    ...given,
    settings: readOverrides(command.args),
  }
  const ports = [options.port, options.brokerPort, options.consolePort, options.sqsPort].filter(
    Boolean,
  )
  if (new Set(ports).size < ports.length) {
    command.error(
      `error: --port, --broker-port${options.sqsPort ? ', --sqs-port' : ''} and --console-port must differ: ${ports.join(', ')}`,
    )
  }
  return options
}

function declarationsOf(
  types: readonly string[],
): (text: string, before: Declaration[] | undefined) => Declaration[] {
  return (text, before = []) => {
    const [head = '', ...attributes] = text.split(',').map((part) => part.trim())
    const [, name, writtenType] = /^([^:]+)(?::(.*))?$/.exec(head) ?? []
    if (name === undefined) throw new InvalidArgumentError('It must start with a name.')
    const type = writtenType?.toUpperCase()
    if (type !== undefined && !types.includes(type)) {
      throw new InvalidArgumentError(`The type after the colon can be ${types.join(', ')}.`)
    }
    return [...before, { name, type, attributes: attributes.map(readAttribute) }]
  }
}

/** The client checks their content. */
function readDeclarations(text: string, before: Declarations[] = []): Declarations[] {
  try {
    return [...before, JSON.parse(text)]
  } catch {
    throw new InvalidArgumentError('It must be JSON, such as {"groups":{"billing":{"retries":3}}}.')
  }
}

function readAttribute(text: string): [string, string] {
  const [, name, value] = /^\+?([^=]+)=(.+)$/.exec(text) ?? []
  if (name !== undefined && value !== undefined) return [name, value]
  throw new InvalidArgumentError(
    `"${text}" is not attribute=value. Repeat the option for several names.`,
  )
}

/** An unset shell variable must not fill the working directory. */
function readDirectory(text: string): string {
  if (text !== '') return text
  throw new InvalidArgumentError('It must name a directory.')
}

function readHost(text: string): string {
  const host = text === 'localhost' ? '127.0.0.1' : text
  const problem = checkBindAddress(host)
  if (problem === undefined) return host
  throw new InvalidArgumentError(`It ${problem}.`)
}

function readAdvertised(text: string): HostPort {
  const address = parseHostPort(text)
  if (typeof address === 'string') throw new InvalidArgumentError(address)
  const problem = checkAdvertised(address.host)
  if (problem === undefined) return address
  throw new InvalidArgumentError(`The host ${problem}.`)
}
