/** Reads the quotas of users, which unlike those of topics and consumer groups are a table. */

import type { QuotaReport } from '@ringledger/protocol'
import { parseJsonBody, RequestCode, ResponseCode } from '@ringledger/protocol'
import type { Admin } from '../client/admin.ts'

export type Attributes = Readonly<Record<string, string>>

/** The name under which the default for all users is listed. */
export const ALL_USERS = ''

/** By user. Apache's brokers have none. */
export async function userQuotasAt(
  admin: Admin,
  address: string,
): Promise<Map<string, Attributes>> {
  const { code, body } = await admin.invokeBroker(address, {
    code: RequestCode.GET_QUOTAS,
    ext: { heaviest: 0 },
    accept: [ResponseCode.REQUEST_CODE_NOT_SUPPORTED],
  })
  if (code !== ResponseCode.SUCCESS) return new Map()
  const { userDefault, userQuotas } = parseJsonBody(body) as QuotaReport
  return new Map(Object.entries(userQuotas)).set(ALL_USERS, userDefault)
}

/** `+name=value,…` for those that `present` lacks; empty if there is none. */
export function additions(wanted: Attributes, present: Attributes = {}): string {
  return Object.entries(wanted)
    .flatMap(([name, value]) => (name in present ? [] : `+${name}=${value}`))
    .join(',')
}
