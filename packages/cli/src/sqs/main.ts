/** `ringledger sqs`: serves SQS clients until a signal stops it. */
import { LedgerError, listenAddressFor, logEvent, sinkOf } from '@ringledger/base'
import { firstAddress } from '@ringledger/config/environment'
import { readOverrides } from '@ringledger/config/source'
import { loadSqsConfig } from '@ringledger/config/sqs'
import { describeTls } from '@ringledger/config/tls'
import { AdminError, credentialsFrom, nameServersFrom, UsageError } from '@ringledger/mqadmin'
import { metricsAccessOf } from '@ringledger/network'
import { Gateway } from '@ringledger/sqs'
import { Command } from 'commander'
import { announce, closeOnSignals, sayFailure } from '../commands/lifecycle.ts'
import { registerServer } from '../commands/process-records.ts'
import { openLog, sayRelease } from '../log.ts'
import { type SqsOptions, sqsCommand } from './options.ts'

/** Resolves with undefined while the gateway runs. */
export async function sqsMain(argv: readonly string[]): Promise<undefined> {
  const command = sqsCommand(new Command('ringledger sqs')).parse(argv.slice(1), { from: 'user' })
  try {
    await start(command.opts<SqsOptions>(), readOverrides(command.args))
  } catch (error) {
    const isKnown = error instanceof UsageError || error instanceof AdminError
    process.exit(sayFailure('sqs', isKnown ? new LedgerError('BAD_CONFIG', error.message) : error))
  }
}

async function start(options: SqsOptions, overrides: Record<string, string>): Promise<void> {
  const { env } = process
  const config = loadSqsConfig(options.configFile, overrides, env)
  const ofFile = env.NAMESRV_ADDR?.trim() ? undefined : config.namesrvAddr
  const nameServers = nameServersFrom(options.namesrvAddr ?? ofFile, env)
  // A tools.yml below ROCKETMQ_HOME is meant for mqadmin.
  const credentials =
    config.credentials ?? credentialsFrom(undefined, { ...env, ROCKETMQ_HOME: '' })
  const logger = await openLog()
  const log = sinkOf(logger)
  sayRelease(logger)
  for (const line of config.warnings) logEvent(log, line, 'config.warning')
  const { metrics } = options
  const hasUsers = credentials !== undefined
  const gateway = await Gateway.start({
    nameServers,
    clusterName: options.cluster,
    credentials,
    clusterTls: config.tls.client,
    tls: config.tls.server,
    host: listenAddressFor(options.host, [firstAddress()]),
    port: options.port,
    publicUrl: options.publicUrl,
    metrics,
    metricsAccess:
      metrics && metricsAccessOf({ ...metrics, hasUsers }, process.env, config.metricsToken),
    maxMemoryBytes: options.maxMemory * 1024 * 1024,
    log,
  })
  closeOnSignals({ close: () => gateway.stop(options.stopDelay) }, logger, () => options.stopDelay)
  registerServer()
  log('info', describeTls(config.tls.server))
  log('info', `serving SQS at ${gateway.url}`)
  announce('listening')
  void gateway.whenServing.then(() => announce('serving'))
}
