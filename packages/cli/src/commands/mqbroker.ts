/** `mqbroker`: runs one replica per configuration file, until a signal stops the process. */

import {
  allowRelease,
  growHeapWithBuffers,
  keepMemorySmall,
  logEvent,
  releaseStartMemory,
  sinkOf,
  steadyHeapGrowth,
} from '@ringledger/base'
import type { BrokerConfig } from '@ringledger/config'
import { loadBrokerGroupConfigs } from '@ringledger/config'
import { isWitness } from '@ringledger/settings'
import { Option } from 'commander'
import { openLog, sayRelease } from '../log.ts'
import { BrokerGroups } from './broker-groups.ts'
import { announce, closeOnSignals, notifySystemd, sayFailure } from './lifecycle.ts'
import { printEffective } from './print-effective.ts'
import { registerServer } from './process-records.ts'
import { readArguments, serverCommand } from './server-arguments.ts'

/** Resolves with the exit code, or with undefined while the broker runs. */
export async function mqbrokerMain(argv: readonly string[]): Promise<number | undefined> {
  const command = serverCommand(
    'mqbroker',
    'Run one replica of a Raft-replicated broker group. Repeat -c for several broker groups.',
    'Settings: docs/reference/settings.md. Logs go to stdout; kill -USR2 logs a status line.',
  )
    .option('-m, --printImportantConfig', 'print the most important settings and exit')
    .option('--enable-proxy', "accepted for RocketMQ's start scripts; starts no proxy")
    .addOption(new Option('--proxyConfigPath <file>').hideHelp())
    .addOption(new Option('--proxyMode <mode>').hideHelp())
  try {
    const { configFiles, settings, print, warnings } = readArguments(command, argv)
    const configs = loadBrokerGroupConfigs(configFiles, settings)
    if (print !== undefined) {
      for (const [at, { effective, warnings: own }] of configs.entries()) {
        if (configs.length > 1) process.stdout.write(`# ${configs[at]?.settings.configFile}\n`)
        printEffective(effective, at === 0 ? [...warnings, ...own] : own, print)
      }
      return 0
    }
    registerServer()
    await start(configs, warnings)
    return undefined
  } catch (error) {
    return sayFailure('mqbroker', error)
  }
}

async function start(configs: readonly BrokerConfig[], warnings: readonly string[]): Promise<void> {
  // Before the threads start, because it changes how their heaps account for buffers.
  if (configs.some(({ settings }) => !isWitness(settings))) growHeapWithBuffers()
  const log = await openLog()
  sayRelease(log)
  for (const line of [...warnings, ...configs.flatMap((config) => config.warnings)]) {
    logEvent(sinkOf(log), line, 'config.warning')
  }
  const groups = new BrokerGroups({
    log,
    // Loaded only now: printing a configuration does not need it.
    startBroker: (await import('@ringledger/broker')).startBroker,
    // The replicas of a new broker group may be started sequentially.
    onWaits: notifySystemd,
    onFirst: () => {
      closeOnSignals(groups, log, () => groups.graceMs)
      allowRelease()
      steadyHeapGrowth()
      if (configs.every(({ settings }) => isWitness(settings))) keepMemorySmall()
    },
    onEnd: process.exit,
  })
  process.on('SIGUSR2', () => groups.logStatus())
  const brokers = await groups.start(configs)
  for (const note of new Set(configs.flatMap((config) => config.note ?? []))) log.info({}, note)
  announce('listening')
  await Promise.all(brokers.map(({ whenServing }) => whenServing))
  announce('serving')
  releaseStartMemory()
}
