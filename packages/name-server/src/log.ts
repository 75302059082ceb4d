/** The logger that a program passes to the name server. */
import type { FieldLogger } from '@ringledger/base'

/** Takes log lines. A pino logger can be passed as it is. */
export interface Log extends FieldLogger {}

/** For callers that want no log. */
export const silentLog: Log = { info: () => {}, warn: () => {}, error: () => {} }
