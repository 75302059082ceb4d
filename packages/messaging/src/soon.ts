/** Runs `callback` as a microtask. Jest's fake timers stop `queueMicrotask` and `nextTick`. */
export function soon(callback: () => void): void {
  void Promise.resolve().then(callback)
}
