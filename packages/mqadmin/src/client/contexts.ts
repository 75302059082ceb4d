/**
 * Named clusters: `mqadmin context save prod -n …`, then `mqadmin clusterList --context prod`.
 * Invariant: a context's credentials and TLS option are used only with its own name servers.
 */

import { readFileSync } from 'node:fs'
import { homedir } from 'node:os'
import { dirname, join, resolve } from 'node:path'
import {
  isMisdecoded,
  makeDirectory,
  makePrivateOnWindows,
  NOT_UTF8,
  onDisk,
  PRIVATE_FILE,
  replaceFile,
  shellWord,
} from '@ringledger/base'
import { asJsonObject } from '@ringledger/protocol'
import type { Command } from 'commander'
import { nameServersFrom } from './admin.ts'
import { UsageError } from './errors.ts'
import { type AdminIo, columns, show } from './view.ts'

type Environment = Readonly<Record<string, string | undefined>>

export interface Connection {
  readonly namesrvAddr?: string
  readonly credentials?: string
  readonly tls?: boolean
}

interface Contexts {
  /** The default, used unless an option or the environment selects a cluster. */
  readonly current?: string
  readonly contexts: Readonly<Record<string, Connection>>
}

function fileOf({ XDG_CONFIG_HOME, HOME }: Environment): string {
  return join(XDG_CONFIG_HOME || join(HOME || homedir(), '.config'), 'ringledger', 'mqadmin.json')
}

function load(environment: Environment): Contexts {
  const path = fileOf(environment)
  let text: string
  try {
    text = new TextDecoder().decode(readFileSync(path))
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return { contexts: {} }
    throw new UsageError(`cannot read ${path}: ${(error as Error).message}`)
  }
  if (isMisdecoded(text)) throw new UsageError(`${path} ${NOT_UTF8}`)
  try {
    const { current, contexts } = asJsonObject(JSON.parse(text), 'the file')
    const known = asJsonObject(contexts, 'contexts') as Contexts['contexts']
    return typeof current === 'string' ? { current, contexts: known } : { contexts: known }
  } catch (error) {
    throw new UsageError(`${path} is corrupt (${(error as Error).message}): correct or delete it`)
  }
}

/** How to connect: by the options, else by a context. @throws UsageError */
export function connectionFor<Given extends Connection & { readonly context?: string }>(
  given: Given,
  environment: Environment,
): Connection {
  if (given.context !== undefined && given.namesrvAddr !== undefined) {
    throw new UsageError('specify either -n or --context: a context has its own name servers')
  }
  if (given.namesrvAddr !== undefined) return given
  const asked = given.context ?? (environment.MQADMIN_CONTEXT || undefined)
  if (asked === undefined && environment.NAMESRV_ADDR?.trim()) return given
  const { current, contexts } = load(environment)
  const name = asked ?? current
  if (name === undefined) return given
  return { ...contextOf(contexts, name), ...given }
}

function contextOf(contexts: Contexts['contexts'], name: string): Connection {
  if (Object.hasOwn(contexts, name)) return contexts[name] as Connection
  const names = Object.keys(contexts).join(', ') || 'none'
  throw new UsageError(`there is no context ${name}; saved contexts: ${names}`)
}

/** Adds `mqadmin context` with its own commands. */
export function addContexts(program: Command, io: AdminIo, environment: Environment): void {
  const context = program
    .command('context')
    .description(
      'Save the name servers, credentials and TLS option of clusters, and select one by name.',
    )
  const change = (to: (before: Contexts) => Contexts, said: string): void => {
    const path = fileOf(environment)
    const text = `${JSON.stringify(to(load(environment)), null, 2)}\n`
    onDisk(`write of ${path}`, () => {
      makePrivateOnWindows(dirname(path))
      makeDirectory(dirname(path))
    })
    replaceFile(path, Buffer.from(text), PRIVATE_FILE)
    io.stdout.write(`${said}\n`)
  }
  context
    .command('save <name>')
    .description('Save or update a context.')
    .requiredOption('-n, --namesrvAddr <addresses>', 'its name servers, as a:9876;b:9876')
    .option(
      '--credentials <file>',
      'sign requests with the accessKey and secretKey in this tools.yml',
    )
    .option('--tls', 'use TLS')
    .action((name: string, { namesrvAddr, credentials, tls }: Connection) => {
      nameServersFrom(namesrvAddr, {})
      const saved = {
        ...(namesrvAddr !== undefined && { namesrvAddr }),
        ...(credentials !== undefined && { credentials: resolve(credentials) }),
        ...(tls === true && { tls }),
      }
      const use = `--context ${shellWord(name)}, or by default: mqadmin context use ${shellWord(name)}`
      change(
        (before) => ({ ...before, contexts: { ...before.contexts, [name]: saved } }),
        `saved ${name}. Use it once with: ${use}`,
      )
    })
  context
    .command('use [name]')
    .description('Select the default context; without a name, select none.')
    .action((name?: string) => {
      if (name !== undefined) contextOf(load(environment).contexts, name)
      change(
        ({ contexts }) => (name === undefined ? { contexts } : { current: name, contexts }),
        name === undefined
          ? 'no default context is selected'
          : `commands without -n now use ${name}`,
      )
    })
  context
    .command('delete <name>')
    .description('Delete a context.')
    .action((name: string) => {
      contextOf(load(environment).contexts, name)
      change(({ current, contexts }) => {
        const left = Object.fromEntries(Object.entries(contexts).filter(([one]) => one !== name))
        return current === name || current === undefined
          ? { contexts: left }
          : { current, contexts: left }
      }, `deleted ${name}`)
    })
  addList(context, io, environment)
}

function addList(context: Command, io: AdminIo, environment: Environment): void {
  context
    .command('list')
    .description('List the saved contexts.')
    .option('--json', 'print one JSON document')
    .action(({ json }: { json?: boolean }) => {
      const all = load(environment)
      const rows = Object.entries(all.contexts).map(([name, one]) => [
        name === all.current ? '*' : '',
        name,
        one.namesrvAddr,
        one.credentials,
        one.tls === true ? 'yes' : 'no',
      ])
      const heads = columns('', 'Name', 'Name servers', 'Credentials', 'TLS')
      const empty = 'none; save one with: mqadmin context save <name> -n host:9876'
      const table = { kind: 'table', columns: heads, rows, empty } as const
      show({ json: all, sections: [table] }, io.stdout, json === true)
    })
}
