/** The other end of `line-link.ts`: requests and responses are lines of JSON. */
import { createServer, type Socket } from 'node:net'
import { createInterface } from 'node:readline'
import { AppendError } from '../../packages/engine/src/index.ts'

export function serveLines({ clientHost, clientPort }, respond): void {
  createServer((socket) => serve(respond, socket)).listen({ host: clientHost, port: clientPort })
}

function serve(respond, socket: Socket): void {
  socket.on('error', () => socket.destroy())
  const lines = createInterface(socket)
  // The reader reports an error of the socket a second time.
  lines.on('error', () => socket.destroy())
  lines.on('line', (line) => {
    const request = JSON.parse(line)
    respond(request).then(
      (fields) => response(socket, { id: request.id, outcome: 'ok', ...fields }),
      (error: unknown) => response(socket, { id: request.id, ...rejection(error) }),
    )
  })
}

function response(socket: Socket, fields: object): void {
  if (socket.writable) socket.write(`${JSON.stringify(fields)}\n`)
}

function rejection(error: unknown): object {
  const known = error instanceof AppendError
  return { outcome: known && !error.mayCommit ? 'failed' : 'unknown', error: String(error) }
}

export function say(what: object): void {
  process.stdout.write(`${JSON.stringify(what)}\n`)
}
