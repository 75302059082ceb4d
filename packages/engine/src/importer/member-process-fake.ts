/**
 * A replica in its own process, for tests that kill it. It opens a ledger and executes the test's
 * commands.
 */
import { assert } from '@ringledger/base'
import type { LedgerOptions, LogPoint } from '../shared/ledger.ts'
import type { AppendError } from './ledger-errors.ts'
import { openLedger } from './open-ledger.ts'

export type MembershipCommand =
  | { readonly kind: 'append'; readonly text: string }
  | { readonly kind: 'texts' }
  | { readonly kind: 'close' }

export type MembershipNote =
  | { readonly kind: 'open' }
  | { readonly kind: 'role'; readonly role: string; readonly leaderId: string | undefined }
  | { readonly kind: 'appended'; readonly index: number }
  | { readonly kind: 'refused'; readonly code: string; readonly mayCommit: boolean }
  | { readonly kind: 'texts'; readonly texts: readonly string[]; readonly end: LogPoint }

const [text] = process.argv.slice(2)
assert(text !== undefined, 'a replica gets its options as JSON')
const ledger = await openLedger(JSON.parse(text) as LedgerOptions)
const tell = (note: MembershipNote): void => {
  process.send?.(note)
}
tell({ kind: 'open' })
ledger.subscribe({ onRole: ({ role, leaderId }) => tell({ kind: 'role', role, leaderId }) })
process.on('message', (command: MembershipCommand) => void carryOut(command))

async function carryOut(command: MembershipCommand): Promise<void> {
  if (command.kind === 'close') {
    await ledger.close()
    process.disconnect?.()
    return
  }
  try {
    if (command.kind === 'append') {
      const { index } = await ledger.append(Buffer.from(command.text))
      tell({ kind: 'appended', index })
      return
    }
    const end = await ledger.readIndex()
    const texts: string[] = []
    for await (const { body } of ledger.read({ index: 0 }, { untilIndex: end.index })) {
      texts.push(Buffer.from(body).toString('utf8'))
    }
    tell({ kind: 'texts', texts, end })
  } catch (error) {
    const { code, mayCommit } = error as AppendError
    tell({ kind: 'refused', code, mayCommit })
  }
}
