/**
 * Locates and validates the ACL files of RocketMQ 4. Invariant: no broker starts with files that it
 * cannot enforce as written, or that admit nobody.
 */
import { join, resolve } from 'node:path'
import { readAclFiles } from '@ringledger/acl'
import { BadValue, type ConfigRemarks } from '@ringledger/base'
import type { BrokerKeys, NodeSettings } from '@ringledger/settings'
import type { ConfigEnvironment } from '../environment.ts'
import { expandPath } from '../paths.ts'

type AclPaths = NonNullable<NodeSettings['aclFiles']>

/** RocketMQ's start scripts pass these variables to Java, where an option selects another file. */
const FILE_OPTION = /-Drocketmq\.acl\.plain\.file=(\S+)/
const USUAL_FILE = 'conf/plain_acl.yml'

/** `line` is the one with `aclEnable`. */
export function aclPathsOf(
  keys: Pick<BrokerKeys, 'aclEnable' | 'rocketmqHome'>,
  environment: ConfigEnvironment,
  line: number,
  remarks: ConfigRemarks,
): { aclFiles?: AclPaths } {
  if (!keys.aclEnable) return {}
  const reject = (message: string): void => {
    remarks.problems.push({ line, message: `aclEnable=true: ${message}` })
  }
  const { variables } = environment
  if (keys.rocketmqHome === '') {
    reject(`set rocketmqHome, or ROCKETMQ_HOME: the ACLs are in ${USUAL_FILE} below it`)
    return {}
  }
  const home = expandPath(keys.rocketmqHome, { ...environment, rocketmqHome: '' })
  if (home instanceof BadValue) {
    reject(`rocketmqHome=${keys.rocketmqHome}: ${home.reason}`)
    return {}
  }
  const options = `${variables.JAVA_OPT ?? ''} ${variables.JAVA_OPT_EXT ?? ''}`
  const file = resolve(home, FILE_OPTION.exec(options)?.[1] ?? USUAL_FILE)
  const aclPaths = { directory: join(home, 'conf/acl'), file }
  checkFiles(aclPaths, reject, (message) => remarks.warnings.push({ line, message }))
  return { aclFiles: aclPaths }
}

function checkFiles(
  aclPaths: AclPaths,
  reject: (message: string) => void,
  warn: (message: string) => void,
): void {
  try {
    const { accounts, openTo, paths, problems, warnings } = readAclFiles(aclPaths)
    for (const problem of problems) reject(problem)
    for (const warning of warnings) warn(warning)
    if (problems.length > 0 || accounts.length + openTo.length > 0) return
    const where = paths.length === 0 ? `no ${aclPaths.file}` : `no account in ${paths.join(', ')}`
    reject(`there is ${where}, so every request would be rejected`)
  } catch (error) {
    reject(`cannot read its files: ${(error as Error).message}`)
  }
}
