/** The loads with which two checkouts can be compared, by name. */
import { HEADLINE_PER_SECOND } from '../flow/cases.ts'
import { measureFlow } from '../flow/flow.ts'
import type { KindBroker } from '../kinds/broker.ts'
import { CELLS, type Cell, prepareCell, settingsFor } from '../kinds/cells.ts'
import type { MetricsSnapshot } from '../suite/scenario.ts'
import { JAVA_SHAPES, type JavaShape, startJavaCosts } from './java-flow.ts'

export interface Clients {
  /** Does what is not to be measured, and returns the measurement. */
  prepare(seconds: number): Promise<() => Promise<MetricsSnapshot>>
  stop?(): Promise<void>
}

export interface Load {
  readonly settings?: Readonly<Record<string, string>>
  /** Two loads at a fixed rate would overload a small host, and measure a backlog instead. */
  readonly takesTurns?: boolean
  readonly warmFactor?: number
  start(broker: KindBroker): Promise<Clients>
}

/** Single messages come last, because their many queues leave background work. */
export const DEFAULT_LOADS: readonly string[] = [
  'remoting-ordinary',
  'remoting-pull',
  'remoting-full',
  'grpc-full',
  'grpc-key-order',
  'remoting-lite-pop',
  'java-steady',
  'remoting-single',
  'grpc-single',
]

const LIVE = { messagesPerSecond: HEADLINE_PER_SECOND, consumerGroups: 1, warmupSeconds: 0.2 }
const END_TO_END: Load = {
  takesTurns: true,
  start: async (broker) => ({
    prepare: async (seconds) => () => measureFlow(broker, { ...LIVE, seconds }),
  }),
}

export const LOADS: ReadonlyMap<string, Load> = new Map([
  ...CELLS.map((cell) => [`${cell.protocol}-${cell.kind}`, cellLoad(cell)] as const),
  ...Object.entries(JAVA_SHAPES).map(([name, shape]) => [`java-${name}`, javaLoad(shape)] as const),
  ['end-to-end', END_TO_END],
])

function cellLoad(cell: Cell): Load {
  return {
    settings: settingsFor(cell),
    start: async (broker) => ({ prepare: (seconds) => prepareCell(broker, cell, { seconds }) }),
  }
}

function javaLoad(shape: JavaShape): Load {
  return {
    takesTurns: shape.perSecond !== undefined,
    warmFactor: 2,
    start: async (broker) => {
      const { measure, stop } = await startJavaCosts(broker, shape)
      return { prepare: async (seconds) => () => measure(seconds), stop }
    },
  }
}
