/**
 * Finds the credentials that sign mqadmin's requests: the `--credentials` file, else the
 * environment, else `$ROCKETMQ_HOME/conf/tools.yml`, which Apache's mqadmin reads. Secrets are
 * never command-line options, because other users of the host can see those.
 */

import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { ConfigRemarks } from '@ringledger/base'
import { configLines, isMisdecoded, NOT_UTF8 } from '@ringledger/base'
import { readClientTls } from '@ringledger/config/tls'
import type { TlsClientSettings } from '@ringledger/network'
import type { Credentials } from '@ringledger/protocol'
import { UsageError } from './errors.ts'

type Environment = Readonly<Record<string, string | undefined>>

const LINE = /^(accessKey|secretKey)\s*:\s*(?:(?:"([^"]*)"|'([^']*)'|([^\s#]+))\s*)?(?:#.*)?$/

/** Undefined: requests are not signed. @throws UsageError for a file without both keys */
export function credentialsFrom(
  option: string | undefined,
  environment: Environment,
): Credentials | undefined {
  if (option !== undefined) return readToolsFile(option)
  const { ROCKETMQ_ACCESS_KEY: accessKey, ROCKETMQ_SECRET_KEY: secretKey } = environment
  if (accessKey && secretKey) return { accessKey, secretKey }
  if (accessKey || secretKey) {
    throw new UsageError('set both ROCKETMQ_ACCESS_KEY and ROCKETMQ_SECRET_KEY, or neither')
  }
  const path = join(environment.ROCKETMQ_HOME ?? '', 'conf', 'tools.yml')
  return environment.ROCKETMQ_HOME && existsSync(path) ? readToolsFile(path) : undefined
}

function readToolsFile(path: string): Credentials {
  let bytes: Buffer
  try {
    bytes = readFileSync(path)
  } catch (error) {
    throw new UsageError(`cannot read ${path}: ${(error as NodeJS.ErrnoException).code}`)
  }
  const keys = new Map<string, string>()
  const source = new TextDecoder().decode(bytes)
  for (const { text } of configLines(source)) {
    const [, name, ...values] = LINE.exec(text) ?? []
    if (name !== undefined) keys.set(name, values.find((value) => value !== undefined) ?? '')
  }
  const accessKey = keys.get('accessKey')
  const secretKey = keys.get('secretKey')
  const isComplete = accessKey && secretKey
  // Comments may be in another code page.
  if (isMisdecoded(isComplete ? accessKey + secretKey : source)) {
    throw new UsageError(`${path} ${NOT_UTF8}`)
  }
  if (isComplete) return { accessKey, secretKey }
  throw new UsageError(`${path} needs two lines, "accessKey: …" and "secretKey: …"`)
}

/** The TLS settings of a client: from `--tls` and `JAVA_OPT`. */
export function tlsFrom(
  isAsked: boolean,
  environment: NodeJS.ProcessEnv,
): TlsClientSettings | undefined {
  const remarks: ConfigRemarks = { problems: [], warnings: [] }
  const tls = readClientTls(environment, isAsked, remarks)
  const [problem] = remarks.problems
  if (problem !== undefined) throw new UsageError(problem.message)
  return tls
}
