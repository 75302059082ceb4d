/** UPDATE_USER_QUOTA: changes the quota of a user, or the default for all normal users. */
import { jsonBody, RequestCode, ResponseCode, requireExt } from '@ringledger/protocol'
import { DEFAULT_USER } from '@ringledger/store/state'
import { changedAttributes, USER_RULES } from '../../common/configs/admin-topic-attributes.ts'
import { requireServing, respondWhenApplied } from '../../common/context/change-responses.ts'
import { invalid } from '../../common/context/request.ts'
import type { Handler } from '../context.ts'

/** The response has the attributes after the change. */
const handleUpdate: Handler = ({ ext, ticket }, context) => {
  requireServing(context)
  const { access, changes, settings } = context
  if (access === undefined || settings.access?.authenticationEnabled !== true) {
    throw invalid('a quota for users needs authenticationEnabled=true, or requests have no user')
  }
  const username = ext.username ?? DEFAULT_USER
  const { quotas, users } = changes.latest
  const current = quotas.get(username)?.attributes
  const attributes = changedAttributes(current ?? {}, requireExt(ext, 'attributes'), USER_RULES)
  if (username !== DEFAULT_USER && Object.keys(attributes).length > 0) {
    if (access.gate.secretOf(username) === undefined) throw invalid(`there is no user ${username}`)
    if (users.get(username)?.userType === 'Super') {
      throw invalid(`${username} is a super user, to whom no quota applies`)
    }
  }
  const record = { kind: 'users', users: [], quotas: [{ username, attributes }] } as const
  const response = { code: ResponseCode.SUCCESS, body: jsonBody(attributes) }
  return respondWhenApplied(ticket, context, [record], response)
}

export const ADMIN_USER_QUOTA_HANDLERS: ReadonlyMap<number, Handler> = new Map([
  [RequestCode.UPDATE_USER_QUOTA, handleUpdate],
])
