/** The command line of `ringledger configure`. */
import { type Command, Option } from 'commander'
import { MAX_GROUPS, type PlanOptions } from './broker-group-plan.ts'
import { DATA_DIRECTORY, type ResourceOptions } from './host-resources.ts'
import { DEFAULT_DIRECTORY } from './site-settings.ts'

export interface ConfigureOptions extends PlanOptions, ResourceOptions {
  readonly dir: string
  readonly cluster: string
  readonly open?: boolean
  readonly sqs?: boolean
  readonly caDir?: string
  readonly renew?: boolean
  /** The hosts of the standby site. */
  readonly standby?: readonly string[]
  readonly standbySite?: string
  readonly standbyFloatingIp?: readonly string[]
  readonly standbyLoadBalancer?: string
  /** The directory with the files of the primary site. */
  readonly standbyOf?: string
}

export function configureCommand(command: Command): Command {
  command
    .description('generate the configuration files for a cluster; all hosts use the same files')
    .argument('[server...]', 'addresses or host names of the hosts: 1, 3 or 5')
    .option('--dir <directory>', 'output directory', DEFAULT_DIRECTORY)
    .option('--cluster <name>', 'name of the cluster', 'DefaultCluster')
    .option('--group <name>', 'name of the first broker group', 'broker-a')
    .option(
      '--groups <n>',
      `number of broker groups, 1 to ${MAX_GROUPS}, each with a replica on every host`,
      Number,
    )
    .option(
      '--cores <n>',
      'cores of each host; chooses the broker groups and their threads',
      Number,
    )
    .option(
      '--data-dir <directory,...>',
      `directories for the stores, used by the broker groups in turn (default: ${DATA_DIRECTORY})`,
      (text) => text.split(',').map((path) => path.trim()),
    )
    .option('--tls', 'create a CA and certificates, and require TLS (docs/operate/tls.md)')
    .option(
      '--ca-dir <directory>',
      "for the CA's keys, which no host gets (default: --dir with the suffix -ca)",
    )
    .option(
      '--renew',
      'only renew the certificates in --dir; the hosts are optional, and are added to their names',
    )
    .option(
      '--floating-ip <ip,...>',
      'an unused address as the group address, one per broker group; writes keepalived.conf',
      (text) => text.split(','),
    )
    .option(
      '--interface <name>',
      'network interface for the floating IP (default: detected on this host)',
    )
    .option('--load-balancer <host>', 'a load balancer as the group address; writes haproxy.cfg')
    .option(
      '--relay <host,...>',
      'ringledger relay as the group address: on one host, or on several behind --load-balancer; writes relay.env',
      (text) => text.split(','),
    )
    .option(
      '--witness <id,...>',
      'make these witnesses, such as n2 for the third host (docs/operate/witness.md)',
      (text) => text.split(','),
    )
    .option('--sqs', 'a gateway for SQS clients on each host; writes sqs.env (docs/develop/sqs.md)')
    .option('--name-servers <host...>', 'hosts of the name servers (default: the broker hosts)')
    .option('--open', 'disable authentication: everybody who reaches the ports has all permissions')
  return withSiteOptions(command)
}

function withSiteOptions(command: Command): Command {
  return command
    .option('--site <name>', 'name of the site of these hosts (docs/operate/standby.md)')
    .option(
      '--standby <host,...>',
      'hosts of a standby site; writes a folder for each site',
      (text) => text.split(','),
    )
    .option('--standby-site <name>', 'name of the standby site')
    .option('--standby-floating-ip <ip,...>', '--floating-ip of the standby site', (text) =>
      text.split(','),
    )
    .option('--standby-load-balancer <host>', '--load-balancer of the standby site')
    .addOption(
      new Option(
        '--standby-of <directory>',
        'these hosts are the standby site of the cluster with these files',
      ).conflicts(['cluster', 'group', 'cores', 'dataDir', 'tls']),
    )
}
