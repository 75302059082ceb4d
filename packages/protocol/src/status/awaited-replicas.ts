/** The response of a replica that has no status yet, because its new broker group is incomplete. */
import { ResponseCode } from '../remoting/codes.ts'
import { CODECS } from './codecs.ts'

const REMARK = 'this replica has not started yet: its new group waits for '

interface Rejection {
  readonly code: number
  readonly remark?: string | undefined
  readonly ext: Readonly<Record<string, string>>
}

export function awaitingReplicas(ids: readonly string[]): Rejection & { readonly remark: string } {
  return {
    code: ResponseCode.SERVICE_NOT_AVAILABLE,
    remark: REMARK + ids.join(', '),
    ext: { awaitedReplicas: CODECS.replicaIds.encode(ids) },
  }
}

/** Undefined for any other response. */
export function awaitedReplicasIn({ code, ext }: Rejection): readonly string[] | undefined {
  const ids = code === ResponseCode.SERVICE_NOT_AVAILABLE ? ext.awaitedReplicas : undefined
  return ids === undefined ? undefined : CODECS.replicaIds.decode(ids)
}
