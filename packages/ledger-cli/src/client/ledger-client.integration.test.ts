import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import type { LedgerError } from '@ringledger/base'
import type { MemberAddress } from '../peers.ts'
import type { Body } from '../wire/body.ts'
import { DledgerRequest } from '../wire/codes.ts'
import { LedgerClient, type LedgerClientOptions } from './ledger-client.ts'
import { type Script, ScriptedServer } from './scripted-server-fake.ts'

const { METADATA, APPEND, GET } = DledgerRequest
const STORED: Body = { code: 200, index: 7, pos: 700, term: 3 }

async function server(context: TestContext, id: string, script: Script): Promise<ScriptedServer> {
  const made = new ScriptedServer(id, script)
  await made.listen()
  context.after(() => made.close())
  return made
}

function clientOf(
  context: TestContext,
  members: readonly MemberAddress[],
  options: Partial<LedgerClientOptions> = {},
): LedgerClient {
  const client = new LedgerClient({ members, group: 'g', deadlineMs: 60_000, ...options })
  context.after(() => client.close())
  return client
}

/** Responds to METADATA with `leaderId`, and every other request with `append`. */
function scriptOf(leaderId: () => string | undefined, append: Script): Script {
  return (code, request) => {
    return code === METADATA ? { code: 200, leaderId: leaderId() } : append(code, request)
  }
}

async function failure(work: Promise<unknown>): Promise<LedgerError> {
  const error = await work.then(
    () => assert.fail('it did not fail'),
    (reason: unknown) => reason,
  )
  return error as LedgerError
}

test('a write follows the leader when leadership moves', async (context) => {
  let leader = 'n0'
  const reject = (to: string): Body => ({ code: 404, leaderId: to, mayCommit: false })
  const response = (id: string) => (): Body => {
    if (leader === id) return STORED
    return reject(leader)
  }
  const n0 = await server(
    context,
    'n0',
    scriptOf(() => 'n0', response('n0')),
  )
  const n1 = await server(
    context,
    'n1',
    scriptOf(() => 'n1', response('n1')),
  )
  const client = clientOf(context, [n0.address, n1.address])
  assert.deepEqual(await client.append([Buffer.from('x')]), { index: 7, term: 3, position: 700 })
  leader = 'n1'
  await client.append([Buffer.from('x')])
  assert.deepEqual(n0.asked, [METADATA, APPEND, APPEND])
  assert.deepEqual(n1.asked, [APPEND])
})

test('the client learns of further members from those it knows', async (context) => {
  const n1 = await server(
    context,
    'n1',
    scriptOf(
      () => 'n1',
      () => STORED,
    ),
  )
  const { host, port } = n1.address
  const n0 = await server(context, 'n0', () => {
    return { code: 200, leaderId: 'n1', peers: { n1: `${host}:${port}` } }
  })
  const client = clientOf(context, [{ ...n0.address, id: '' }])
  await client.append([Buffer.from('x')])
  assert.deepEqual(n1.asked, [APPEND])
})

test('a write that cannot be in the log is sent again', async (context) => {
  const codes = [505, 503, 506, 415, 404]
  const n0 = await server(
    context,
    'n0',
    scriptOf(
      () => 'n0',
      () => {
        const code = codes.shift()
        return code === undefined ? STORED : { code, mayCommit: false, leaderId: 'n0' }
      },
    ),
  )
  await clientOf(context, [n0.address]).append([Buffer.from('x')])
  assert.equal(n0.asked.filter((code) => code === APPEND).length, 6)
})

test('an internal error is retried for a read, whose entry may be under repair, but not for a write', async (context) => {
  const responses: Body[] = [{ code: 500 }]
  const entries = [{ index: 0, term: 1, pos: 0, body: '' }]
  const script = scriptOf(
    () => 'n0',
    () => responses.shift() ?? { code: 200, entries },
  )
  const n0 = await server(context, 'n0', script)
  const client = clientOf(context, [n0.address])
  assert.equal((await client.get(0))?.index, 0)
  responses.push({ code: 500, mayCommit: false })
  assert.match((await failure(client.append([Buffer.from('x')]))).message, /INTERNAL_ERROR/)
})

test('a write that may be in the log is sent again only if the caller asks for it', async (context) => {
  const unsure: (Body | 'hang up')[] = [
    { code: 501, mayCommit: true },
    { code: 502 },
    { code: 414, mayCommit: true },
    'hang up',
  ]
  for (const response of unsure) {
    const responses: (Body | 'hang up')[] = [response]
    const script = scriptOf(
      () => 'n0',
      () => responses.shift() ?? STORED,
    )
    const n0 = await server(context, 'n0', script)
    const client = clientOf(context, [n0.address])
    const error = await failure(client.append([Buffer.from('x')]))
    assert.equal(error.mayStillCommit, true, JSON.stringify(response))
    assert.equal(n0.asked.filter((code) => code === APPEND).length, 1)
    responses.push(response)
    await client.append([Buffer.from('x')], { retryUnsure: true })
    assert.equal(n0.asked.filter((code) => code === APPEND).length, 3)
  }
})

test('without a response a write may have been done, and a read may not', async (context) => {
  const n0 = await server(
    context,
    'n0',
    scriptOf(
      () => 'n0',
      () => 'silent',
    ),
  )
  const client = clientOf(context, [n0.address], { requestTimeoutMs: 50, deadlineMs: 200 })
  assert.equal((await failure(client.append([Buffer.from('x')]))).mayStillCommit, true)
  assert.equal((await failure(client.get(0))).mayStillCommit, false)
})

test('after an attempt that may have succeeded, a later rejection still says so', async (context) => {
  const responses: Body[] = [{ code: 501, mayCommit: true }]
  const script = scriptOf(
    () => 'n0',
    () => responses.shift() ?? { code: 411, mayCommit: false },
  )
  const n0 = await server(context, 'n0', script)
  const client = clientOf(context, [n0.address])
  const error = await failure(client.append([Buffer.from('x')], { retryUnsure: true }))
  assert.equal(error.mayStillCommit, true)
  assert.equal(
    error.message,
    'n0 responded with UNEXPECTED_ARGUMENT (411): no reason given ' +
      '(an earlier attempt: n0 responded with TERM_CHANGED (501): no reason given)',
  )
})

test("without a leader the error lists each member's response", async (context) => {
  const n0 = await server(context, 'n0', () => ({ code: 200 }))
  const gone = await server(context, 'n1', () => 'silent')
  const { address } = gone
  await gone.close()
  const client = clientOf(context, [n0.address, address], { deadlineMs: 100 })
  const error = await failure(client.append([Buffer.from('x')]))
  assert.equal(error.mayStillCommit, false)
  assert.match(
    error.message,
    /^no leader was found: 127\.0\.0\.1:\d+ reports no leader; n1: no connection/,
  )
})

test('a member of another group fails the call at once', async (context) => {
  const n0 = await server(context, 'n0', () => ({ code: 400, mayCommit: false }))
  const error = await failure(clientOf(context, [n0.address]).append([Buffer.from('x')]))
  assert.match(error.message, /n0 responded with UNKNOWN_GROUP \(400\)/)
  assert.deepEqual(n0.asked, [METADATA])
})

test('an invalid response is an error, not an entry', async (context) => {
  const entries = [{ index: 'x', term: 1, pos: 0, body: '' }]
  const n0 = await server(
    context,
    'n0',
    scriptOf(
      () => 'n0',
      (code) => (code === GET ? { code: 200, entries } : { code: 200 }),
    ),
  )
  const client = clientOf(context, [n0.address])
  assert.equal((await failure(client.get(0))).code, 'BAD_REQUEST')
  const write = await failure(client.append([Buffer.from('x')]))
  assert.match(write.message, /index is missing/)
})

test('closing ends waiting calls and sends no further requests', async (context) => {
  const asked = Promise.withResolvers<void>()
  const script = scriptOf(
    () => 'n0',
    () => {
      asked.resolve()
      return 'silent'
    },
  )
  const n0 = await server(context, 'n0', script)
  const client = clientOf(context, [n0.address])
  const reading = failure(client.read(0, 1, 30_000))
  await asked.promise
  await client.close()
  assert.equal((await reading).code, 'CLOSED')
  assert.deepEqual(n0.asked, [METADATA, GET])
})

test('a member given by its address only is listed once', async (context) => {
  const n0 = await server(context, 'n0', () => {
    const peers = { n0: `localhost:${n0.address.port}` }
    return { code: 200, leaderId: 'n0', peers, status: { selfId: 'n0', serving: true } }
  })
  const client = clientOf(context, [{ ...n0.address, id: '' }])
  const reports = await client.members()
  assert.deepEqual(
    reports.map(({ id }) => id),
    ['n0'],
  )
})
