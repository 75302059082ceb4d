/**
 * Calls functions of the system's C library that Node.js does not expose. Only on Linux, so every
 * caller needs a fallback.
 */
import { IS_LINUX } from '../platform.ts'

/** In the words of `node:ffi`, such as `i32`. */
export interface Signature {
  readonly arguments: readonly string[]
  readonly return: string
}

type SystemFunction = (...values: readonly unknown[]) => unknown

interface Ffi {
  getInt32(address: unknown): number
  dlopen(
    path: null,
    wanted: Readonly<Record<string, Signature>>,
  ): { readonly functions: Readonly<Record<string, SystemFunction>> }
}

/** Undefined where there is none, or where Node.js is not permitted to call it. */
export function systemFunction(name: string, signature: Signature): SystemFunction | undefined {
  if (!IS_LINUX) return undefined
  const { emitWarning } = process
  try {
    // Suppresses the experimental feature warning, which does not concern users.
    process.emitWarning = () => {}
    const ffi = process.getBuiltinModule('node:ffi') as unknown as Ffi
    return ffi.dlopen(null, { [name]: signature }).functions[name]
  } catch {
    return undefined
  } finally {
    process.emitWarning = emitWarning
  }
}

/** Returns a function that reads this thread's `errno`, for use right after a failed call. */
export function errnoReader(): (() => number) | undefined {
  const address = systemFunction('__errno_location', { arguments: [], return: 'pointer' })?.()
  if (address === undefined) return undefined
  const ffi = process.getBuiltinModule('node:ffi') as unknown as Ffi
  return () => ffi.getInt32(address)
}
