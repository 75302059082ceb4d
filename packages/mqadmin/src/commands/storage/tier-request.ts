/** The options and the request that the commands of `mqadmin tier` share. */
import { asJsonObject, parseJsonBody } from '@ringledger/protocol'
import type { Admin } from '../../client/admin.ts'
import type { OptionSpec } from '../../client/command.ts'
import { AdminError } from '../../client/errors.ts'
import { Leaders } from '../../queries/at-leader.ts'
import { listedBrokers } from '../../queries/queries.ts'

export interface TierOptions {
  readonly brokerName: string
  readonly yes?: boolean
}

export const BROKER: OptionSpec = {
  flags: '-b, --brokerName <name>',
  description: 'broker name',
  required: true,
}
export const YES: OptionSpec = {
  flags: '-y, --yes',
  description: 'confirm; without it, nothing is changed',
}

export async function ask<Result>(
  admin: Admin,
  { brokerName, yes }: TierOptions,
  code: number,
  fields: Readonly<Record<string, string>> = {},
  timeoutMs?: number,
): Promise<Result> {
  const names = (await listedBrokers(admin)).map(({ name }) => name)
  if (!names.includes(brokerName)) {
    const hint = `known broker groups: ${names.join(', ') || 'none'}`
    throw new AdminError(`the name server does not list the broker group ${brokerName}`, hint)
  }
  const ext = { ...fields, confirm: String(yes === true) }
  const { body } = await new Leaders(admin).invoke(brokerName, {
    code,
    ext,
    ...(timeoutMs && { timeoutMs }),
  })
  return asJsonObject(parseJsonBody(body), 'the response') as Result
}
