/**
 * The keepalived.conf that keeps each floating IP on the host of its broker group's leader. It is
 * the same on all hosts: probes alone set the priorities.
 */
import { BlockList, isIPv6 } from 'node:net'
import { networkInterfaces } from 'node:os'
import { LedgerError } from '@ringledger/base'
import type { BrokerGroupPlan } from './broker-group-plan.ts'

const MAX_ROUTER_ID = 255

/**
 * `device` undefined: the network interface of this host that is in the floating IP's subnet.
 * @throws LedgerError BAD_CONFIG
 */
export function keepalivedConfig(
  groups: readonly BrokerGroupPlan[],
  device: string | undefined,
): string {
  if (device !== undefined && !/^[\w.-]{1,15}$/.test(device)) {
    throw new LedgerError(
      'BAD_CONFIG',
      `--interface "${device}" is not a valid network interface name`,
    )
  }
  const routerIds = new Set<number>()
  const instances = groups.map((group) => {
    const ip = group.groupHost ?? ''
    // Clusters that share a subnet differ in this byte, so their VRRP routers do not collide.
    let routerId = lastByteOf(ip) || MAX_ROUTER_ID
    while (routerIds.has(routerId)) routerId = (routerId % MAX_ROUTER_ID) + 1
    routerIds.add(routerId)
    return instance(group, device ?? deviceFor(ip), routerId)
  })
  return `# Identical on all hosts. Install it in /etc/keepalived; it needs curl.
global_defs {
  vrrp_version 3
  enable_script_security
  script_user nobody
}
${instances.join('')}`
}

function lastByteOf(ip: string): number {
  return isIPv6(ip)
    ? Number.parseInt(ip.slice(ip.lastIndexOf(':') + 1), 16) % 256
    : Number(ip.split('.')[3])
}

function instance(group: BrokerGroupPlan, device: string, routerId: number): string {
  const { name, groupHost, probePort } = group
  const probe = (path: string): string =>
    `"/usr/bin/curl -q -sf -o /dev/null --noproxy 127.0.0.1 http://127.0.0.1:${probePort}/-/${path}"`
  return `
# A host without a broker gives the address up. /-/ready would take it from all during an election.
vrrp_script ${name}-alive {
  script ${probe('healthy')}
  interval 1
  timeout 3
}

# The address follows the leader. Until then, the replica that has it forwards connections.
vrrp_script ${name}-leader {
  script ${probe('leader')}
  interval 1
  timeout 3
  weight 100
}

vrrp_instance ${name} {
  interface ${device}
  # No other VRRP router in this network may have this id.
  virtual_router_id ${routerId}
  priority 100
  # Three of these outlast an election and a probe, so the address moves once, to the new leader.
  advert_int 0.5
  virtual_ipaddress {
    ${groupHost}
  }
  track_script {
    ${name}-alive
    ${name}-leader
  }
}
`
}

function deviceFor(ip: string): string {
  const wanted = isIPv6(ip) ? 'ipv6' : 'ipv4'
  for (const [device, addresses = []] of Object.entries(networkInterfaces())) {
    for (const { family, address, cidr, internal } of addresses) {
      if (family.toLowerCase() !== wanted || cidr === null || internal) continue
      const subnet = new BlockList()
      subnet.addSubnet(address, Number(cidr.split('/')[1]), wanted)
      if (subnet.check(ip, wanted)) return device
    }
  }
  throw new LedgerError(
    'BAD_CONFIG',
    `no network interface of this host is in the subnet of ${ip}; specify the broker hosts' ` +
      'interface with --interface',
  )
}
