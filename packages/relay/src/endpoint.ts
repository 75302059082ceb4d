/** Where a relay listens. */

/** How far above a local relay's name server port the ports of its broker groups reach. */
export const LOCAL_PORT_RANGE = 1_000

export interface Endpoint {
  readonly host: string
  readonly port: number
}
