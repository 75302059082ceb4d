/** The part of a topic's route that the module needs to map keys (`assembly/key-queue.ts`). */
import { KEY_ROUTE_BITS } from './layout.ts'

export interface KeyRoute {
  /** The writable queues of all broker groups. */
  readonly queueCount: number
  /** The index of this broker group's first queue among them. */
  readonly firstQueue: number
}

/** 0 leaves all keys to the broker thread. */
export function packKeyRoute(route: KeyRoute | undefined): number {
  if (route === undefined || route.queueCount >= 1 << KEY_ROUTE_BITS) return 0
  return (route.queueCount << KEY_ROUTE_BITS) | route.firstQueue
}
