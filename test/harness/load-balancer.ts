/** A TCP load balancer without health checks, for a cluster whose group address is `balanced`. */
import { once } from 'node:events'
import { connect, createServer, type Socket } from 'node:net'
import type { Cluster } from './cluster.ts'

const HOST = '127.0.0.1'

/**
 * Sends each connection to the replica that `pick` names. With `clientHost`, it names that as the
 * client's address by the PROXY protocol. Returns the function that stops it.
 */
export async function startLoadBalancer(
  cluster: Cluster,
  pick: () => string,
  clientHost?: string,
): Promise<() => void> {
  const sockets = new Set<Socket>()
  const server = createServer({ noDelay: true }, (client) => {
    const replica = connect({ host: HOST, port: cluster.groupPortOf(pick()), noDelay: true })
    if (clientHost) replica.write(`PROXY TCP4 ${clientHost} ${HOST} ${client.remotePort} 1\r\n`)
    for (const [one, other] of [
      [client, replica],
      [replica, client],
    ] as const) {
      sockets.add(one)
      one.on('error', () => (other.writableEnded ? other.destroy() : other.resetAndDestroy()))
      one.on('close', () => sockets.delete(one)).pipe(other)
    }
  })
  await once(server.listen(Number(cluster.groupAddress.split(':')[1]), HOST), 'listening')
  return () => {
    server.close()
    for (const socket of sockets) socket.destroy()
  }
}
