/** The task of the packing thread. */
import { move, transferableSymbol, valueSymbol } from 'piscina'
import { loadHashKey } from './pack-messages.ts'
import { buildPack, type PackTask } from './pack-writer.ts'

const hashKey = await loadHashKey()

export function pack(task: PackTask): unknown {
  const bytes = buildPack(task, hashKey)
  // Frees them now. Otherwise they would stay until a collection during the next task.
  for (const { buffer } of task.chunks) (buffer as ArrayBuffer).transfer(0)
  const result = { [transferableSymbol]: [bytes.buffer], [valueSymbol]: bytes }
  return move(result)
}
