/** Asks the operator before a step that cannot be undone. */
import { createInterface } from 'node:readline'
import type { AdminIo, TextSink } from './view.ts'

export async function askToContinue({ stdin, stderr }: AdminIo): Promise<boolean> {
  if (stdin === undefined) return false
  stderr.write('This cannot be undone. Type "yes" to continue: ')
  const lines = createInterface({ input: stdin() })
  try {
    for await (const line of lines) return line.trim() === 'yes'
    return false
  } finally {
    lines.close()
  }
}

/** Where a command reports its progress. It can ask only if all three streams are a terminal. */
export function progressOf(io: AdminIo): TextSink {
  const { stdin, stdout, stderr } = io
  if (stdin === undefined || !stdout.isTTY || !stderr.isTTY) return stderr
  return {
    isTTY: true,
    write: (text) => stderr.write(text),
    confirm: async () => !(stdin() as { isTTY?: boolean }).isTTY || (await askToContinue(io)),
  }
}
