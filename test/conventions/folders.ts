/**
 * Which folder may import which. A folder is one thread, area or subject. It may import the
 * folders that follow it in one of its parent's chains, and whatever its parent may.
 */
import { posix } from 'node:path'
import { isTest, type SourceFile } from './sources.ts'

const SERVICE = 'broker/src/service'

/** Folders between the same two arrows may not import each other. */
const CHAINS: Readonly<Record<string, readonly string[]>> = {
  'io/src': ['thread > store > repair > entries > files > disk', 'backup > store files disk'],
  'engine/src': ['machine > importer > shared', 'importer > thread', 'thread > core > shared'],
  'plain-log/src': ['plain-mode > state files'],
  'migration/src': ['live > copy', 'agreement adopt rollback > check'],
  'tier/src': ['history > backup > objects'],
  'store/src': ['store > state'],
  'store/src/store': [
    'dispatch legacy rollback > entries > queues > index',
    'dispatch legacy rollback repair queues index > writer',
    'dispatch legacy repair > entries > queues log',
    'backlog > queues log > cache',
    'writer > cache',
    'timers > repair entries queues log writer cache',
  ],
  'mqadmin/src': [
    'commands > site store > upgrade > doctor > scaling > queries > client',
    'commands > timeline > queries client',
    'apache-output > queries > client',
  ],
  'mqadmin/src/commands': ['storage > cluster > consumers > topics > messages > access'],
  'mqadmin/src/doctor': ['servers applications > facts'],
  'relay/src': ['local > groups > connections'],
  'sqs/src': ['actions > cluster > wire'],
  'broker/src': [
    'process > core network reader writer tier service > shared',
    'process core sockets service > shared > settings metrics',
    'core network > sockets',
    'network tier > settings',
  ],
  [SERVICE]: ['admin grpc > producing > storage > consuming > access > common'],
  [`${SERVICE}/admin`]: ['requests > metrics', 'leadership steering'],
  [`${SERVICE}/producing`]: ['send pending > transactions > timers'],
  [`${SERVICE}/storage`]: ['migration repair retention tier'],
  [`${SERVICE}/consuming`]: [
    'steering > admin timeline lite > derived > pop > pull > scan backlog > groups > filters',
    'locks > groups',
  ],
  [`${SERVICE}/consuming/pop`]: ['redelivery > delivery > order > records > model'],
  [`${SERVICE}/consuming/groups`]: ['offsets > members'],
  [`${SERVICE}/common`]: [
    'retries > configs stats > messages > topics > quotas history port > context',
  ],
}

export const CHAINED_FOLDERS: readonly string[] = Object.entries(CHAINS).flatMap(
  ([parent, chains]) =>
    chains
      .flatMap((chain) => chain.split(/[ >]+/))
      .map((folder) => `packages/${parent}/${folder}/`),
)

/** Every import of `file` that runs against the chains, or past the API of an area. */
export function folderProblems({ path, imports }: SourceFile): string[] {
  if (isOutside(path)) return []
  return Object.keys(CHAINS).flatMap((parent) => {
    const [home, inside] = below(parent, path)
    // The files beside the folders put them together.
    if (inside === undefined) return []
    if (!CHAINED_FOLDERS.includes(`packages/${parent}/${home}/`))
      return [`${path}:1: no chain has the folder ${home}: add it to folders.ts`]
    const allowed = CHAINS[parent].flatMap((chain) => foldersAfter(home, chain))
    return imports.flatMap(({ specifier, line, typeOnly }) => {
      if (!specifier.startsWith('.')) return []
      const [folder, file] = below(parent, posix.join(posix.dirname(path), specifier))
      if (folder === undefined || folder === home) return []
      if (file === undefined && (parent.endsWith('/src') || folder === 'context.ts')) return []
      // The shared context lists the tables of the folders beside it.
      if (home === 'context' && typeOnly) return []
      const problem = `${path}:${line}: ${home} must not import ${folder}`
      if (!allowed.includes(folder))
        return `${problem}; it may import ${allowed.join(', ') || 'none'}`
      const isArea = parent === SERVICE && folder !== 'common'
      return isArea && file !== 'api.ts' ? `${problem} except through its api.ts` : []
    })
  })
}

function below(parent: string, path: string): string[] {
  const start = `packages/${parent}/`
  return path.startsWith(start) ? path.slice(start.length).split('/') : []
}

function foldersAfter(home: string, chain: string): string[] {
  const levels = chain.split(' > ').map((level) => level.split(' '))
  const at = levels.findIndex((level) => level.includes(home))
  return at < 0 ? [] : levels.slice(at + 1).flat()
}

/** Tests and fakes put together what the folders keep apart. */
export function isOutside(path: string): boolean {
  return isTest(path) || /-fake\.ts$|\/[a-z-]*sample[a-z-]*\.ts$/.test(path)
}
