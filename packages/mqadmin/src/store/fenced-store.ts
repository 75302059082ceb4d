/**
 * `mqadmin store export-fenced` and `make-standby`. Invariant: an export that exists under its name
 * is complete and durable, because the store may be emptied next.
 */
import { closeSync, existsSync, fsyncSync, openSync, renameSync, writeFileSync } from 'node:fs'
import { dirname } from 'node:path'
import { LedgerError, onDisk, PRIVATE_FILE, shellWord } from '@ringledger/base'
import { emptyFencedBroker, hasFencedStore, messagesAfterFork } from '@ringledger/broker/offline'
import type { NodeSettings } from '@ringledger/settings'
import { isWitness } from '@ringledger/settings'
import { AdminError } from '../client/errors.ts'
import { amount } from '../client/text.ts'
import type { AdminIo, View } from '../client/view.ts'
import { factsOf } from '../queries/messages.ts'
import { confirm, notConfirmed } from './confirmation.ts'

export async function exportFenced(
  all: readonly NodeSettings[],
  { to }: { readonly to: string },
  io: AdminIo,
): Promise<View> {
  const fenced = fencedAmong(all, io).filter((settings) => !isWitness(settings))
  if (fenced.length === 0) throw new AdminError('this is a witness', 'export from a data replica')
  if (existsSync(to)) throw new AdminError(`${to} exists`, 'choose another file')
  const partial = `${to}.partial`
  const counts = onDisk(`write of ${partial}`, () => {
    const written = synced(partial, 'w', (file) =>
      fenced.map((one) => writeMessages(one, file, io)),
    )
    renameSync(partial, to)
    synced(dirname(to), 'r', () => {})
    return written
  })
  const lines = counts.map(
    ({ brokerName, messages }) =>
      `${brokerName}: exported ${amount(messages, 'message', 'messages')} that its successor lacks to ${to}.`,
  )
  return { json: counts, sections: [{ kind: 'text', text: lines.join('\n') }] }
}

function synced<Result>(path: string, flags: string, use: (file: number) => Result): Result {
  const file = openSync(path, flags, PRIVATE_FILE)
  try {
    const result = use(file)
    fsyncSync(file)
    return result
  } finally {
    closeSync(file)
  }
}

function writeMessages(
  settings: NodeSettings,
  file: number,
  io: AdminIo,
): { brokerName: string; messages: number } {
  const { brokerName } = settings
  const onGap = (): void => {
    io.stderr.write(
      `mqadmin: warning: ${brokerName}: retention deleted the oldest of these messages before the replica was fenced\n`,
    )
  }
  let messages = 0
  for (const message of messagesAfterFork(settings, undefined, onGap)) {
    writeFileSync(file, `${JSON.stringify({ brokerName, ...factsOf(message) })}\n`)
    messages++
  }
  return { brokerName, messages }
}

export async function makeStandby(
  all: readonly NodeSettings[],
  options: { readonly config: string; readonly yes?: boolean },
  io: AdminIo,
): Promise<View> {
  const fenced = fencedAmong(all, io)
  if (!(await confirm(fenced.map(warningOf).join('\n'), options, io))) throw notConfirmed()
  for (const settings of fenced) await emptyFencedBroker(settings)
  const emptied = fenced.map(({ brokerName }) => brokerName)
  const first = fenced.every(({ siteName }) => siteName) ? 'Restart' : 'Set siteName, and restart'
  const text =
    `Emptied the store of ${emptied.join(' and ')}. ${first} the broker. When all replicas of the ` +
    `site run, add them with: mqadmin site add --config ${shellWord(options.config)}`
  return { json: { emptied }, sections: [{ kind: 'text', text }] }
}

function warningOf(settings: NodeSettings): string {
  const deleted = `The store of ${settings.brokerName} in ${settings.storePathRootDir} will be DELETED.`
  if (isWitness(settings)) return deleted
  try {
    const count = messagesAfterFork(settings).reduce((sum) => sum + 1, 0)
    if (count === 0) return `${deleted} It has no message from after the fork.`
    return `${deleted} It has ${amount(count, 'message', 'messages')} that its successor lacks: see "mqadmin store export-fenced".`
  } catch (error) {
    if (!(error instanceof LedgerError)) throw error
    return `${deleted} Its messages cannot be counted: ${error.message}`
  }
}

function fencedAmong(all: readonly NodeSettings[], io: AdminIo): NodeSettings[] {
  const fenced = all.filter(hasFencedStore)
  const others = all.filter((one) => !fenced.includes(one))
  const where = others.map(({ storePathRootDir }) => storePathRootDir).join(' or ')
  if (fenced.length === 0) {
    const how = 'a superseded replica is fenced when it runs and reaches a name server'
    throw new AdminError(`there is no fenced store in ${where}; nothing was changed`, how)
  }
  if (others.length > 0) io.stderr.write(`mqadmin: warning: there is no fenced store in ${where}\n`)
  return fenced
}
