/** The handlers of admin requests for users and ACLs. */
import type { Handler } from '../common/context/context.ts'
import { PERMISSIONS_HANDLERS } from './permission-requests.ts'
import { USER_HANDLERS } from './user-requests.ts'

export const ACCESS_HANDLERS: ReadonlyMap<number, Handler> = new Map([
  ...USER_HANDLERS,
  ...PERMISSIONS_HANDLERS,
])
