/**
 * The broker thread's view of the recently sent keys, which it shares with the core thread; see
 * `assembly/seen-keys.ts`.
 */
import { SEEN_UNPUBLISHED } from './layout.ts'
import type { WorkModule } from './module.ts'

export class SharedSeenKeys {
  readonly #module: WorkModule
  readonly #unpublished: Int32Array
  /** Clearing unused tables would make the system allocate their memory. */
  #isUsed = false

  constructor(module: WorkModule) {
    this.#module = module
    this.#unpublished = new Int32Array(module.bytes.buffer, SEEN_UNPUBLISHED, 1)
  }

  meet(keyHash: number): boolean {
    this.#isUsed = true
    return this.#module.run.meetKey(keyHash) !== 0
  }

  addEarlier(keyHash: number): boolean {
    this.#isUsed = true
    return this.#module.run.addEarlierKey(keyHash) !== 0
  }

  forget(): void {
    if (this.#isUsed) this.#module.run.forgetKeys()
    this.#isUsed = false
  }

  get isSettled(): boolean {
    return Atomics.load(this.#unpublished, 0) === 0
  }
}
