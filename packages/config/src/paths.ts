/**
 * Expands the paths of a configuration file. Invariant: no directory is created whose name contains
 * a quote, a variable or a Windows drive; unambiguous input is corrected, and the rest is rejected.
 */
import { existsSync } from 'node:fs'
import { resolve, sep } from 'node:path'
import { BadValue, type ConfigEntry, type ConfigRemarks, IS_WINDOWS } from '@ringledger/base'
import type { ConfigEnvironment } from './environment.ts'

/** `$NAME` and `%NAME%` must be a whole part of the path, since names may contain both signs. */
const VARIABLE = /\$\{([^}]*)\}?|(?<=^|\/)\$([A-Za-z_]\w*)(?=\/|$)|(?<=^|\/)%([A-Za-z_]\w*)%/g

/** Values of the variables in paths. */
export interface PathVariables extends Pick<ConfigEnvironment, 'variables' | 'homeDirectory'> {
  /** `rocketmqHome` of the file; empty when it has none. */
  readonly rocketmqHome: string
}

/** Returns the absolute path that the operator means, or why there is none. */
export function expandPath(text: string, variables: PathVariables): string | BadValue {
  const unknown: string[] = []
  const path = text
    .replaceAll(sep, '/')
    .replace(/^~(?=\/|$)/, variables.homeDirectory)
    .replace(VARIABLE, (whole, inBraces?: string, afterDollar?: string, inPercent?: string) => {
      const value = variableValue(inBraces ?? afterDollar ?? inPercent ?? '', variables)
      if (value === '') unknown.push(whole)
      return value
    })
  if (unknown.length > 0) {
    const why = 'only ${user.home} and environment variables are expanded'
    return new BadValue(`${unknown.join(' and ')} has no value here; ${why}`)
  }
  if (IS_WINDOWS && /^[A-Za-z]:(?![\\/])/.test(path)) {
    return new BadValue(
      'a single backslash is an escape in a file; write a path like D:/data/store',
    )
  }
  if (!IS_WINDOWS && /^[A-Za-z]:|^\\/.test(path)) {
    return new BadValue('this is a Windows path; write a path of this host, such as /data/store')
  }
  if (/^[a-z]{2,}:\//.test(path)) return new BadValue('this is a URL; write the path alone')
  if (/^['‘]|["“”]/.test(path)) return new BadValue('write the path without quotes')
  return resolve(path)
}

function variableValue(
  name: string,
  { variables, homeDirectory, rocketmqHome }: PathVariables,
): string {
  if (name === 'user.home') return homeDirectory
  if (name === 'ROCKETMQ_HOME' && rocketmqHome !== '') return rocketmqHome
  return variables[name] || (name === 'HOME' ? homeDirectory : '')
}

/** For several directories, which commas separate as in RocketMQ. */
function expandPaths(text: string, variables: PathVariables): string | BadValue {
  const paths = text.split(',').map((path) => expandPath(path.trim(), variables))
  return paths.find((path) => path instanceof BadValue) ?? paths.join(',')
}

/**
 * Expands the path in `keys[key]`; `written` is the line that set it. Earlier releases made a
 * directory with the literal name. If there is one, it stays in use: otherwise the broker would
 * start with an empty store.
 */
export function resolveStorePath<Key extends string>(
  keys: Record<Key, string>,
  key: Key,
  written: ConfigEntry | undefined,
  variables: PathVariables,
  remarks: ConfigRemarks,
): void {
  const line = written?.line ?? 0
  const text = keys[key]
  const path =
    key === 'storePathCommitLog' ? expandPaths(text, variables) : expandPath(text, variables)
  const literal = resolve(written?.literal ?? text)
  if (literal !== path && existsSync(literal)) {
    const message =
      `${key}: ${literal} exists from an earlier release, and is used; when the broker is ` +
      'stopped, move it and write the new path'
    remarks.warnings.push({ line, message })
    keys[key] = literal
  } else if (path instanceof BadValue) {
    remarks.problems.push({ line, message: `${key}=${text}: ${path.reason}` })
  } else {
    keys[key] = path
  }
}
