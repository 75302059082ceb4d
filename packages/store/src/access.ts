/** The rows of users and ACLs, for programs that need no more of the store. */
export * from './state/access-rows.ts'
export { isObject } from './state/configs.ts'
