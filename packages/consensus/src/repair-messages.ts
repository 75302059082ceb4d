/**
 * The messages with which a replica requests a copy of an entry that is corrupt on its own disk.
 * They are not part of Raft: any replica may respond, because the requester can verify the entry.
 */
interface RepairFields {
  readonly from: string
  readonly to: string
  /** Has no meaning here. Every message between peers has a term. */
  readonly term: number
  readonly position: number
  readonly endPosition: number
}

/** "Send me the entry in [position, endPosition)." */
export interface RepairRequest extends RepairFields {
  readonly type: 'repairAsk'
}

/**
 * The bytes of the entry follow the message. There are none if the sender's copy is missing or also
 * corrupt.
 */
export interface RepairResponse extends RepairFields {
  readonly type: 'repairAnswer'
}

export type RepairMessage = RepairRequest | RepairResponse

export function isRepairMessage(value: unknown): value is RepairMessage {
  if (typeof value !== 'object' || value === null) return false
  const { type, from, to, position, endPosition } = value as Partial<RepairMessage>
  if (type !== 'repairAsk' && type !== 'repairAnswer') return false
  if (typeof from !== 'string' || typeof to !== 'string') return false
  return (
    Number.isSafeInteger(position) &&
    Number.isSafeInteger(endPosition) &&
    (position as number) >= 0 &&
    (endPosition as number) > (position as number)
  )
}
