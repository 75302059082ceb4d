/** Puts the guard around an HTTP handler. Invariant: an exception fails only its request. */
import type { IncomingMessage, RequestListener, ServerResponse } from 'node:http'
import type { Guard } from '@ringledger/base'

type Handler = (request: IncomingMessage, response: ServerResponse) => unknown

/** `handler` may be asynchronous. */
export function guardedHttp(guard: Guard, handler: Handler): RequestListener {
  return async (request, response) => {
    try {
      await handler(request, response)
    } catch (error) {
      const isAbandoned = (error as { code?: unknown })?.code === 'ERR_STREAM_PREMATURE_CLOSE'
      if (!isAbandoned) guard.contain(error, 'an HTTP request', { protocol: 'http' })
      if (isAbandoned || response.headersSent) {
        response.destroy()
        return
      }
      for (const name of response.getHeaderNames()) response.removeHeader(name)
      response.writeHead(500, { 'content-type': 'text/plain; charset=utf-8' })
      response.end("internal error; see the server's log\n")
    }
  }
}
