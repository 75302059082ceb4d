/** The command line of `ringledger sqs`. */

import type { Endpoint } from '@ringledger/relay'
import { type Command, InvalidArgumentError } from 'commander'
import { readPort } from '../commands/console.ts'
import { readEndpoint, within } from '../relay/options.ts'

export const SQS_SUMMARY = 'serve queues to clients of the Amazon SQS protocol'
export const DEFAULT_SQS_PORT = 9324
export const DEFAULT_SQS_MEMORY_MIB = 512

export interface SqsOptions {
  readonly namesrvAddr?: string
  readonly cluster?: string
  readonly host: string
  readonly port: number
  readonly publicUrl?: string
  readonly configFile?: string
  readonly metrics?: Endpoint
  readonly maxMemory: number
  readonly stopDelay: number
}

export function sqsCommand(command: Command): Command {
  return command
    .description(SQS_SUMMARY)
    .argument('[key=value...]', 'TLS settings and proxyProtocolFrom, which override the file')
    .option(
      '-n, --namesrvAddr <list>',
      "name servers (default: NAMESRV_ADDR, else the file's, else 127.0.0.1:9876)",
    )
    .option('--cluster <name>', 'the cluster, if the name servers list several')
    .option('--host <address>', 'address to listen on; 0.0.0.0 for all', '127.0.0.1')
    .option('--port <port>', 'HTTP and HTTPS port', readPort, DEFAULT_SQS_PORT)
    .option('--public-url <url>', "the start of queue URLs (default: the request's Host)", readUrl)
    .option('-c, --configFile <file>', 'TLS settings and inner credentials, as in a broker.conf')
    .option('--metrics <host:port>', 'serve /metrics, /-/healthy and /-/ready there', readEndpoint)
    .option(
      '--max-memory <MiB>',
      'for requests and responses in transit, and long polls',
      within(64, 1_048_576),
      DEFAULT_SQS_MEMORY_MIB,
    )
    .option(
      '--stop-delay <ms>',
      'keep serving this long after SIGTERM, while /-/ready fails',
      within(0, 600_000),
      0,
    )
}

function readUrl(text: string): string {
  const url = URL.parse(text)
  if (url !== null && /^https?:$/.test(url.protocol) && url.href === url.origin + url.pathname) {
    return url.href.replace(/\/$/, '')
  }
  throw new InvalidArgumentError('It must be a URL such as https://sqs.example.com.')
}
