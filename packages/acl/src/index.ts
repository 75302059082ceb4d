/** The syntax and the evaluation of ACLs, for the broker that enforces them and tools that explain them. */
export * from './acl-effects.ts'
export * from './acl-syntax.ts'
export {
  type AclRules,
  digestOf,
  readAclFiles,
  readUsableAclFiles,
  stampOf,
} from './files/acl-files.ts'
export type { FileAccount, Permission } from './files/acl-yaml.ts'
export { AddressAllowlist } from './files/white-addresses.ts'
export type { Need } from './permissions.ts'
export { Permissions } from './permissions.ts'
