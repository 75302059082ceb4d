/**
 * A DNS server for the machines of a test: `dns-server.ts ADDRESS NAME=ADDRESS...`. It imports
 * nothing of the checkout, which they do not have.
 */
import { createSocket } from 'node:dgram'

const HEADER_BYTES = 12
const TYPE_A = 1
/** A response of the authority, with recursion available. */
const FLAGS = 0x8580
const NO_SUCH_NAME = 3
/** The name of the question, type A, class IN, 60 s to live, and 4 bytes of data. */
const ANSWER_HEAD = [0xc0, HEADER_BYTES, 0, TYPE_A, 0, 1, 0, 0, 0, 60, 0, 4]

const [host, ...records] = process.argv.slice(2)
const addresses = new Map(records.map((record) => record.split('=') as [string, string]))
const socket = createSocket('udp4', (query, client) => {
  const labels: string[] = []
  let at = HEADER_BYTES
  for (let length = query.readUInt8(at++); length > 0; length = query.readUInt8(at++)) {
    labels.push(query.toString('latin1', at, at + length))
    at += length
  }
  const address = addresses.get(labels.join('.').toLowerCase())
  const hasAnswer = address !== undefined && query.readUInt16BE(at) === TYPE_A
  const answer = hasAnswer ? [...ANSWER_HEAD, ...address.split('.').map(Number)] : []
  const response = Buffer.concat([query.subarray(0, at + 4), Buffer.from(answer)])
  response.writeUInt16BE(FLAGS | (address === undefined ? NO_SUCH_NAME : 0), 2)
  response.fill(0, 6, HEADER_BYTES).writeUInt16BE(hasAnswer ? 1 : 0, 6)
  socket.send(response, client.port, client.address)
})
socket.bind(53, host)
