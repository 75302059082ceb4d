/**
 * The broker thread's view of the recently sent keys, which it shares with the core thread; see
 * `assembly/seen-keys.ts`.
 */
import { SEEN_UNPUBLISHED } from './layout.ts'
import type { WorkModule } from './module.ts'

export class SharedSeenKeys {
  readonly #module: WorkModule
  readonly #unpublished: Int32Array

  constructor(module: WorkModule) {
    this.#module = module
    this.#unpublished = new Int32Array(module.bytes.buffer, SEEN_UNPUBLISHED, 1)
  }

  meet(keyHash: number): boolean {
    return this.#module.run.meetKey(keyHash) !== 0
  }

  get isSettled(): boolean {
    return Atomics.load(this.#unpublished, 0) === 0
  }
}
