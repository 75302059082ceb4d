/** Reads the queues of a broker by the remoting protocol, without a consumer. */
import { RemotingClient } from '@ringledger/network'
import { type Credentials, ResponseCode, signed } from '@ringledger/protocol'
import { type PullPlace, pullRequest } from './pull-request.ts'

const CONNECT_TIMEOUT_MS = 3_000
const TIMEOUT_MS = 10_000
const NO_FILES = { certPath: '', keyPath: '', keyPassword: '', trustCertPath: '' }

export type Requester = Pick<RemotingClient, 'request'>

export interface Access {
  readonly credentials?: Credentials
  /** TLS, without verification of the server. */
  readonly isSecure?: boolean
}

export function newClient({ isSecure }: Access, connectTimeoutMs: number): RemotingClient {
  const tls = isSecure ? { ...NO_FILES, verifiesServer: false } : undefined
  return new RemotingClient({ connectTimeoutMs, tls })
}

export function signing(client: Requester, credentials: Credentials | undefined): Requester {
  return { request: (request, limitMs) => client.request(signed(request, credentials), limitMs) }
}

export async function withClient<Result>(
  address: string,
  use: (client: Requester) => Promise<Result>,
  access: Access = {},
): Promise<Result> {
  const client = newClient(access, CONNECT_TIMEOUT_MS)
  await client.connect(address)
  try {
    return await use(signing(client, access.credentials))
  } finally {
    await client.close()
  }
}

/**
 * `code`: that of the lowest offset or of the end. @throws Error when the broker rejects the
 * request
 */
export async function queueOffset(
  client: Requester,
  code: number,
  topic: string,
  queueId: number,
): Promise<number> {
  const ext = { topic, queueId: String(queueId) }
  const response = await client.request({ code, ext }, TIMEOUT_MS)
  if (response.code === ResponseCode.SUCCESS) return Number(response.ext.offset)
  throw new Error(`code ${code} was answered with ${response.code} ${response.remark ?? ''}`)
}

/**
 * The stored bytes of the messages. @throws Error when there are none, or the broker rejects the
 * request
 */
export async function pullMessages(client: Requester, place: PullPlace): Promise<Buffer> {
  const response = await client.request(pullRequest(place), TIMEOUT_MS)
  if (response.code === ResponseCode.SUCCESS) return response.body
  const { topic, queueId, queueOffset: offset } = place
  throw new Error(`pull of ${topic}/${queueId} at ${offset}: ${response.code} ${response.remark}`)
}
