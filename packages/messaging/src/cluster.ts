/** All broker groups of the client's cluster. Invariant: those that are down are among them. */
import {
  type ClusterInfo,
  KNOWN_BROKERS_NAMESPACE,
  parseJsonBody,
  parseKnownBroker,
  RequestCode,
  ResponseCode,
} from '@ringledger/protocol'
import { MessagingError } from './api.ts'
import { rejection } from './errors.ts'
import { Leaders, type Led } from './leaders.ts'

type Listed = Led & { readonly cluster: string }

export class Cluster extends Leaders {
  protected override async ask(): Promise<[string, Led][]> {
    const [known, running] = await Promise.all([this.#known(), this.#running()])
    const all = [...new Map([...known, ...running])]
    const names = new Set(running.map(([, { cluster }]) => cluster))
    const { cluster = names.size === 1 ? [...names][0] : undefined } = this.servers.options
    const own = all.filter(([, one]) => one.cluster === cluster)
    if (own.length > 0) return own
    if (names.size === 0) throw new MessagingError('UNAVAILABLE', 'no broker is running')
    const text = `set the option cluster to one that the name servers list: ${[...names].join(', ')}`
    throw new MessagingError('BAD_CONFIG', text)
  }

  async #running(): Promise<[string, Listed][]> {
    const request = { code: RequestCode.GET_BROKER_CLUSTER_INFO }
    const response = await this.servers.askNameServers(request)
    if (response.code !== 0) throw rejection('the name server', response)
    const { brokerAddrTable = {} } = parseJsonBody(response.body) as ClusterInfo
    return Object.entries(brokerAddrTable).map(([name, { cluster, groupAddress, brokerAddrs }]) => {
      return [name, { cluster, leader: groupAddress ?? brokerAddrs['0'] }]
    })
  }

  /** Apache's name servers keep no such records. */
  async #known(): Promise<[string, Listed][]> {
    const ext = { namespace: KNOWN_BROKERS_NAMESPACE }
    const request = { code: RequestCode.GET_KVLIST_BY_NAMESPACE, ext }
    const response = await this.servers.askNameServers(request)
    const { code, body } = response
    const isUnverified = code === ResponseCode.SYSTEM_ERROR || code === ResponseCode.SYSTEM_BUSY
    if (isUnverified) throw rejection('the name server', response)
    if (code !== 0) return []
    const { table } = parseJsonBody(body) as { table: Record<string, string> }
    return Object.entries(table).flatMap(([name, text]): [string, Listed][] => {
      const cluster = parseKnownBroker(text)?.cluster
      return cluster === undefined ? [] : [[name, { cluster, leader: undefined }]]
    })
  }
}
