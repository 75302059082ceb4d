/**
 * Finds the running servers of this installation on this host. A process is identified by the file
 * that it runs, never by its name, so no other program is mistaken for a server.
 */
import { spawnSync } from 'node:child_process'
import { existsSync, readdirSync, readFileSync, readlinkSync, realpathSync } from 'node:fs'
import { basename, resolve } from 'node:path'
import { IS_LINUX, IS_WINDOWS } from '@ringledger/base'
import { type MachineProcess, recordedProcesses } from './process-records.ts'

/**
 * The processes that run `program`. With `configFile`, only those that were started with it. A
 * wrapper that has started one of them, such as sudo, is left out.
 */
export function serversIn(
  all: readonly MachineProcess[],
  program: string,
  configFile?: string,
): MachineProcess[] {
  const servers = all.filter(({ words }) => words.includes(program))
  const parents = new Set(servers.map(({ parentPid }) => parentPid))
  return servers.filter((server) => {
    if (parents.has(server.pid)) return false
    return configFile === undefined || configsOf(server, program).includes(resolve(configFile))
  })
}

/** npm's `command` loads `program` into its own process, whose words then have to name that. */
export function resolveCommand(
  one: MachineProcess,
  command: string,
  program: string,
): MachineProcess {
  const [node = '', script = ''] = one.words
  if (!basename(node).startsWith('node') || basename(script, '.mjs') !== basename(command, '.mjs'))
    return one
  const path = resolve(one.directory ?? '/', script)
  const isCommand = existsSync(path) && realpathSync(path) === command
  return isCommand ? { ...one, words: one.words.with(1, program) } : one
}

/** One for each broker group that the process runs. */
export function configsOf({ words, directory = '' }: MachineProcess, program: string): string[] {
  const options = words.slice(words.indexOf(program) + 1)
  return options.flatMap((word, index) => {
    const [, name = '', value] = /^(--?\w+)(?:=(.*))?$/s.exec(word) ?? []
    if (!['-c', '-configFile', '--configFile'].includes(name)) return []
    const file = value ?? options[index + 1]
    return file === undefined ? [] : [resolve(directory, file)]
  })
}

export function machineProcesses(): MachineProcess[] {
  if (IS_WINDOWS) return recordedProcesses()
  return IS_LINUX ? fromProc() : fromPs()
}

function fromProc(): MachineProcess[] {
  return readdirSync('/proc')
    .filter((name) => /^\d+$/.test(name))
    .flatMap((name) => {
      const words = readIfThere(`/proc/${name}/cmdline`).split('\0').slice(0, -1)
      const stat = readIfThere(`/proc/${name}/stat`)
      if (words.length === 0 || stat === '') return []
      const [, parentPid] = stat.slice(stat.lastIndexOf(')') + 2).split(' ')
      return [
        { pid: Number(name), parentPid: Number(parentPid), words, directory: directoryOf(name) },
      ]
    })
}

/** A process can exit at any time. */
function readIfThere(path: string): string {
  try {
    return readFileSync(path, 'utf8')
  } catch {
    return ''
  }
}

function directoryOf(pid: string): string | undefined {
  try {
    return readlinkSync(`/proc/${pid}/cwd`)
  } catch {
    return undefined
  }
}

function fromPs(): MachineProcess[] {
  const { stdout } = spawnSync('ps', ['-axwwo', 'pid=,ppid=,args='], { encoding: 'utf8' })
  return (stdout ?? '').split('\n').flatMap((line) => {
    const [, pid, parentPid, args] = /^\s*(\d+)\s+(\d+)\s+(\S.*)$/.exec(line) ?? []
    if (args === undefined) return []
    return [{ pid: Number(pid), parentPid: Number(parentPid), words: args.split(' ') }]
  })
}
