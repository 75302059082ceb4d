/** The command line of `ringledger relay`. */
import { LedgerError, parseHostPort, splitList } from '@ringledger/base'
import { type Endpoint, LOCAL_PORT_RANGE } from '@ringledger/relay/endpoint'
import { type Command, InvalidArgumentError } from 'commander'

export const RELAY_SUMMARY = "keep remoting clients' connections open through a failover"

const LOCAL_NAME_SERVER: Endpoint = { host: '127.0.0.1', port: 9876 }

export interface RelayOptions {
  readonly namesrvAddr?: string
  readonly brokerName?: readonly string[]
  readonly listen?: readonly Endpoint[]
  readonly metrics?: Endpoint
  readonly configFile?: string
  readonly stateDir?: string
  readonly clientTimeout: number
  readonly maxMemory: number
  readonly stopDelay: number
  readonly replace?: number
}

export function relayCommand(command: Command): Command {
  return command
    .description(RELAY_SUMMARY)
    .argument('[key=value...]', 'TLS settings and proxyProtocolFrom, which override the file')
    .option('-n, --namesrvAddr <list>', 'name servers, host:port;host:port (default: NAMESRV_ADDR)')
    .option(
      '-b, --brokerName <name>',
      'serve the group address of this broker group; repeat it with --listen for several',
      listOf(String),
    )
    .option(
      '--listen <host:port>',
      "where its clients connect; without -b, the applications' name server (default: 127.0.0.1:9876)",
      listOf(readEndpoint),
    )
    .option('--metrics <host:port>', 'serve /metrics, /-/healthy and /-/ready there', readEndpoint)
    .option('-c, --configFile <file>', 'file with the TLS settings, such as a broker.conf')
    .option('--state-dir <dir>', 'remember there which broker group each port belongs to')
    .option(
      '--client-timeout <ms>',
      'the shortest send timeout of the clients',
      within(500, 30_000),
      3_000,
    )
    .option(
      '--max-memory <MiB>',
      'for requests and responses in transit',
      within(40, 1_048_576),
      256,
    )
    .option(
      '--stop-delay <ms>',
      'keep accepting this long after SIGTERM, while /-/ready fails',
      within(0, 600_000),
      0,
    )
    .option(
      '--replace <pid>',
      'start in the background beside that relay, and then stop it',
      within(1, 2 ** 31 - 1),
    )
}

/** @throws LedgerError BAD_CONFIG */
export function brokerGroupsOf({
  brokerName = [],
  listen = [],
}: RelayOptions): [string, Endpoint][] {
  if (brokerName.length === 0 || brokerName.length !== listen.length) {
    const example = '-b broker-a --listen 0.0.0.0:10901'
    throw new LedgerError(
      'BAD_CONFIG',
      `give each broker group one -b and one --listen: ${example}`,
    )
  }
  const twice = brokerName.find((name, at) => brokerName.indexOf(name) !== at)
  if (twice !== undefined) throw new LedgerError('BAD_CONFIG', `-b names ${twice} twice`)
  return brokerName.map((name, at) => [name, listen[at] as Endpoint])
}

/** The name server port of a local relay; undefined with `-b`. @throws LedgerError BAD_CONFIG */
export function localEndpointOf(options: RelayOptions): Endpoint | undefined {
  if (options.brokerName !== undefined) return undefined
  const [endpoint = LOCAL_NAME_SERVER, second] = options.listen ?? []
  const fail = (problem: string): never => {
    const other = 'For a group address, add -b'
    throw new LedgerError('BAD_CONFIG', `a local relay ${problem}. ${other}`)
  }
  if (second !== undefined) fail('takes one --listen')
  if (/^[0.:]+$/.test(endpoint.host)) {
    fail('puts the host of --listen into routes, so give it one such as 127.0.0.1')
  }
  const lastPort = 65_535 - LOCAL_PORT_RANGE
  if (endpoint.port > lastPort) fail(`needs the ports above its own, so use one up to ${lastPort}`)
  const textOf = ({ host, port }: Endpoint): string =>
    `${host === 'localhost' ? LOCAL_NAME_SERVER.host : host} ${port}`
  const own = nameServersOf(options).find((one) => textOf(readEndpoint(one)) === textOf(endpoint))
  if (own !== undefined) {
    fail(`would be its own name server ${own}: give -n the real ones, or --listen another port`)
  }
  return endpoint
}

/** @throws LedgerError BAD_CONFIG */
export function nameServersOf({
  namesrvAddr = process.env.NAMESRV_ADDR ?? '',
}: RelayOptions): string[] {
  const addresses = splitList(namesrvAddr)
  const wrong = addresses.find((address) => typeof parseHostPort(address) === 'string')
  if (addresses.length > 0 && wrong === undefined) return addresses
  const problem = wrong === undefined ? 'no name server is given' : `${wrong} is not host:port`
  throw new LedgerError('BAD_CONFIG', `${problem}: use -n 'a:9876;b:9876', or set NAMESRV_ADDR`)
}

function listOf<Value>(read: (text: string) => Value): (text: string, before?: Value[]) => Value[] {
  return (text, before = []) => [...before, read(text)]
}

export function readEndpoint(text: string): Endpoint {
  const endpoint = parseHostPort(text)
  if (typeof endpoint !== 'string') return endpoint
  throw new InvalidArgumentError('It must be a host and a port, such as 0.0.0.0:10901.')
}

export function within(min: number, max: number): (text: string) => number {
  return (text) => {
    if (/^\d+$/.test(text) && Number(text) >= min && Number(text) <= max) return Number(text)
    throw new InvalidArgumentError(`It must be a number from ${min} to ${max}.`)
  }
}
