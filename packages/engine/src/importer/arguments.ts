/** Validates a caller's arguments before they are used, and describes what is wrong with them. */
import { isUint8Array } from 'node:util/types'
import type { LedgerHandlers } from '../shared/ledger.ts'
import { AppendError } from './ledger-errors.ts'

const HANDLERS: Readonly<Record<keyof LedgerHandlers, true>> = {
  onCommit: true,
  onRole: true,
  onHalted: true,
  onSnapshotNeeded: true,
  onDiskFull: true,
}

/** A value in an error message, such as `a string` or `an Array`. */
export function kindOf(value: unknown): string {
  if (value === undefined || value === null) return String(value)
  const name = typeof value === 'object' ? (value.constructor?.name ?? 'object') : typeof value
  return `${/^[aeiou]/i.test(name) ? 'an' : 'a'} ${name}`
}

/** The error for a body that is not one; undefined when it is. */
export function wrongBody(body: unknown, name = 'body'): AppendError | undefined {
  if (isUint8Array(body)) return undefined
  const hint = typeof body === 'string' ? ': use Buffer.from(text), or open with valueEncoding' : ''
  return badRequest(`${name} must be a Buffer or another Uint8Array, not ${kindOf(body)}${hint}`)
}

export function wrongBodies(bodies: unknown): AppendError | undefined {
  if (!Array.isArray(bodies)) return badRequest(`bodies must be an array, not ${kindOf(bodies)}`)
  for (const [at, body] of bodies.entries()) {
    const wrong = wrongBody(body, `bodies[${at}]`)
    if (wrong !== undefined) return wrong
  }
  return undefined
}

export function wrongSignal(signal: unknown): AppendError | undefined {
  if (signal === undefined || signal instanceof AbortSignal) return undefined
  const isLikeOne = typeof (signal as AbortSignal | null)?.addEventListener === 'function'
  return isLikeOne ? undefined : badRequest(`signal must be an AbortSignal, not ${kindOf(signal)}`)
}

export function wrongIndex(index: unknown): AppendError | undefined {
  if (index === undefined || (Number.isSafeInteger(index) && (index as number) >= -1)) {
    return undefined
  }
  return badRequest(`expectedLastIndex must be an integer of at least -1, not ${index}`)
}

/** @throws AppendError BAD_REQUEST naming the handler */
export function checkHandlers(handlers: LedgerHandlers): void {
  if (typeof handlers !== 'object' || handlers === null) {
    throw badRequest(`handlers must be an object such as { onRole }, not ${kindOf(handlers)}`)
  }
  for (const [name, handler] of Object.entries(handlers)) {
    if (!Object.hasOwn(HANDLERS, name)) {
      if (/^on[A-Z]/.test(name)) warnOfUnknown('subscribe', name, Object.keys(HANDLERS))
    } else if (handler !== undefined && typeof handler !== 'function') {
      throw badRequest(`${name} must be a function, not ${kindOf(handler)}`)
    }
  }
}

/** The warnings already emitted, so that frequent calls do not repeat them. */
const warned = new Set<string>()

/** Warns once of each name in the options of `caller` that has no effect. */
export function checkOptions(caller: string, options: unknown, known: readonly string[]): void {
  if (typeof options !== 'object' || options === null) return
  for (const name in options) {
    if (known.includes(name) || warned.has(`${caller} ${name}`)) continue
    warned.add(`${caller} ${name}`)
    warnOfUnknown(caller, name, known)
  }
}

/** Only a warning, as docs/engine.md promises. */
export function warnOfUnknown(caller: string, name: string, known: readonly string[]): void {
  const text = `${caller}: "${name}" is unknown and has no effect; valid names are ${known.join(', ')}`
  process.emitWarning(text, { type: 'RingLedgerWarning', code: 'RINGLEDGER_UNKNOWN_OPTION' })
}

function badRequest(message: string): AppendError {
  return new AppendError('BAD_REQUEST', message, false)
}
