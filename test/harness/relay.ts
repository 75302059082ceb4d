/** `ringledger relay` on the group address of a cluster whose group address is `balanced`. */
import { join } from 'node:path'
import { probePort } from '@ringledger/network'
import type { Cluster } from './cluster.ts'
import { eventually } from './eventually.ts'
import { OwnProcess } from './line-process.ts'
import { programPath } from './programs.ts'

export interface RunningRelay {
  /** It ends with the cluster. */
  readonly process: OwnProcess
  /** The first series of `ringledger_relay_NAME`. */
  metric(name: string): Promise<number>
}

/** Resolves when the relay is ready. */
export async function startRelay(cluster: Cluster, ...words: string[]): Promise<RunningRelay> {
  const probes = `127.0.0.1:${await probePort({ host: '127.0.0.1', port: 0 })}`
  const group = ['-n', cluster.nameServer, '-b', cluster.name, '--listen', cluster.groupAddress]
  const relay = new OwnProcess({
    command: process.execPath,
    args: [programPath('quick-start'), 'relay', ...group, '--metrics', probes, ...words],
    logPath: join(cluster.directory, 'logs', 'relay.log'),
  })
  const isReady = (): Promise<true | undefined> =>
    fetch(`http://${probes}/-/ready`).then(
      ({ ok }) => ok || undefined,
      () => undefined,
    )
  await eventually(isReady, { what: 'the relay is ready' })
  return {
    process: relay,
    async metric(name) {
      const text = await (await fetch(`http://${probes}/metrics`)).text()
      return Number(new RegExp(`^ringledger_relay_${name}\\S* (\\d+)$`, 'm').exec(text)?.[1])
    },
  }
}
