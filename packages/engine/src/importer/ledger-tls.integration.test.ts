import assert from 'node:assert/strict'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { makeSelfSigned } from '@ringledger/network'
import { type Ledger, type LedgerOptions, type LedgerTls, openLedger } from '../index.ts'
import { LedgerGroup } from './ledger-group-fake.ts'

const APPENDS = 200

function certificateIn(directory: string, name: string): LedgerTls {
  const [certPath, keyPath] = [join(directory, `${name}.pem`), join(directory, `${name}.key`)]
  const { cert, key } = makeSelfSigned(name)
  writeFileSync(certPath, cert)
  writeFileSync(keyPath, key)
  return { mode: 'enforcing', certPath, keyPath }
}

async function count(ledger: Ledger, untilIndex: number): Promise<number> {
  let found = 0
  for await (const _ of ledger.read({ index: 0 }, { follow: true, untilIndex })) found++
  return found
}

test('a group goes from clear text to TLS member by member, and then admits nobody else', async (t) => {
  const directory = mkdtempSync(join(tmpdir(), 'ringledger-tls-'))
  t.after(() => rmSync(directory, { recursive: true }))
  const tls = certificateIn(directory, 'group')
  const lines: string[] = []
  const options: { -readonly [Name in keyof LedgerOptions]?: LedgerOptions[Name] } = {
    log: (_level, line) => lines.push(line),
  }
  const group = await LedgerGroup.open(options)
  t.after(() => group.close())
  let appended = 0
  const append = async (): Promise<void> => {
    const leader = await group.leader()
    const bodies = Array.from({ length: APPENDS }, (_, at) => Buffer.from(`entry ${at}`))
    await Promise.all(bodies.map((body) => leader.append(body)))
    appended += APPENDS
  }
  await append()
  for (const mode of ['permissive', 'enforcing'] as const) {
    options.tls = { ...tls, mode }
    for (const id of group.ids) {
      await group.stop(id)
      await append()
      await group.start(id)
      await append()
    }
  }
  const leader = await group.leader()
  const { index } = await leader.readIndex()
  for (const id of group.ids) assert.equal(await count(group.of(id), index), appended)

  const [outsider] = group.ids.filter((id) => id !== leader.status().selfId)
  for (const other of [undefined, certificateIn(directory, 'stranger')]) {
    await group.stop(outsider!)
    lines.length = 0
    options.tls = other
    await group.start(outsider!)
    while (!lines.some((line) => line.startsWith('peer connection with'))) {
      await leader.append(Buffer.from('the others go on'))
    }
    const peer = leader.status().peers.find(({ id }) => id === outsider)
    assert.equal(peer?.connected, false)
  }
})

test('openLedger rejects certificates that cannot be used', async () => {
  const files = { certPath: '/none.pem', keyPath: '/none.key' }
  const cases = [
    [{ mode: 'on', ...files }, /^tls.mode must be one of disabled, permissive, enforcing$/],
    [{ mode: 'enforcing', certPath: 1, keyPath: '' }, /^tls.certPath must be a string$/],
    [{ mode: 'enforcing', ...files }, /cannot read \/none.pem: there is no such file/],
    [true, /^tls must be an object, not a boolean$/],
  ] as const
  for (const [tls, message] of cases) {
    await assert.rejects(openLedger({ directory: '/none', tls } as never), {
      code: 'BAD_CONFIG',
      message,
    })
  }
})
