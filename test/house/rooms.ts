/**
 * The rooms of the larger packages: which folder may import which. A folder is one thread or one
 * subject; what is named first may import what is named behind it, and never the other way round.
 */
import { posix } from 'node:path'
import { isTest, type SourceFile } from './sources.ts'

/**
 * Package to its rooms, by folder below `src`; a folder without an entry belongs to the room above
 * it. The files at the top are the package's doors and may import every room. A room inside of a
 * room may also import what that one may; the files of the outer room may import every inner one.
 */
const ROOMS: Readonly<Record<string, Readonly<Record<string, readonly string[]>>>> = {
  io: {
    backup: ['store', 'files', 'disk'],
    thread: ['store', 'repair', 'entries', 'files', 'disk'],
    store: ['repair', 'entries', 'files', 'disk'],
    repair: ['entries', 'files', 'disk'],
    entries: ['files', 'disk'],
    files: ['disk'],
    disk: [],
  },
  engine: {
    machine: ['importer', 'shared'],
    importer: ['thread', 'shared'],
    thread: ['core', 'shared'],
    core: ['shared'],
    shared: [],
  },
  'plain-log': {
    'plain-mode': ['state', 'files'],
    state: [],
    files: [],
  },
  migration: {
    live: ['copy'],
    copy: [],
    agreement: ['check'],
    adopt: ['check'],
    rollback: ['check'],
    check: [],
  },
  store: {
    store: ['state'],
    'store/backlog': ['store/queues', 'store/log', 'store/cache'],
    'store/dispatch': ['store/entries', 'store/queues', 'store/index', 'store/log', 'store/writer'],
    'store/repair': ['store/entries', 'store/queues', 'store/log', 'store/writer'],
    'store/legacy': ['store/entries', 'store/queues', 'store/index', 'store/log', 'store/writer'],
    'store/rollback': ['store/entries', 'store/queues', 'store/index', 'store/writer'],
    'store/entries': ['store/queues', 'store/index', 'store/log'],
    'store/queues': ['store/index', 'store/writer', 'store/cache'],
    'store/index': ['store/writer'],
    'store/writer': ['store/cache'],
    'store/log': ['store/cache'],
    'store/cache': [],
    state: [],
  },
  mqadmin: {
    commands: ['site', 'store', 'upgrade', 'doctor', 'scaling', 'timeline', 'queries', 'client'],
    site: ['upgrade', 'doctor', 'scaling', 'queries', 'client'],
    store: ['upgrade', 'doctor', 'scaling', 'queries', 'client'],
    upgrade: ['doctor', 'scaling', 'queries', 'client'],
    doctor: ['scaling', 'queries', 'client'],
    scaling: ['queries', 'client'],
    timeline: ['queries', 'client'],
    queries: ['client'],
    client: [],
  },
  tier: {
    backup: ['objects'],
    history: ['backup', 'objects'],
    objects: [],
  },
  broker: {
    process: [
      'core',
      'network',
      'reader',
      'writer',
      'tier',
      'service',
      'shared',
      'settings',
      'metrics',
    ],
    core: ['sockets', 'shared', 'settings', 'metrics'],
    network: ['sockets', 'shared', 'settings'],
    reader: ['shared'],
    writer: ['shared'],
    tier: ['shared', 'settings'],
    sockets: ['shared', 'settings', 'metrics'],
    service: ['shared', 'settings', 'metrics'],
    'service/access': ['service'],
    'service/producing': ['service'],
    'service/storage': ['service'],
    'service/consuming': ['service'],
    'service/common': [],
    shared: ['settings', 'metrics'],
    settings: [],
    metrics: [],
  },
}

export const ROOM_FOLDERS: readonly string[] = Object.entries(ROOMS).flatMap(([name, rooms]) =>
  Object.keys(rooms).map((room) => `packages/${name}/src/${room}/`),
)

/**
 * Rooms that may name the types of the rooms beside them: the context says which tables there are,
 * and everybody who gets it works with some of them.
 */
const NAMES_TYPES: readonly string[] = ['service/common']

/** Every import of `file` that runs against the rooms of its package. */
export function roomProblems(file: SourceFile): string[] {
  const [, name, inside] = /^packages\/([^/]+)\/src\/(.+)$/.exec(file.path) ?? []
  const rooms = ROOMS[name ?? '']
  if (rooms === undefined || inside === undefined || isOutside(file.path)) return []
  const home = roomOf(inside, rooms)
  if (home === undefined) return []
  if (rooms[home] === undefined)
    return [`${file.path}:1: no room is called ${home}: add it to rooms.ts`]
  const outer = home.includes('/') ? (rooms[posix.dirname(home)] ?? []) : []
  const allowed = [...rooms[home], ...outer]
  const problems: string[] = []
  for (const { specifier, line, typeOnly } of file.imports) {
    if (!specifier.startsWith('.')) continue
    const target = roomOf(posix.join(posix.dirname(inside), specifier), rooms)
    if (
      typeOnly &&
      NAMES_TYPES.includes(home) &&
      posix.dirname(target ?? '') === posix.dirname(home)
    )
      continue
    if (target === undefined || [home, ...allowed].some((room) => isWithin(target, room))) continue
    const may = allowed.join(', ') || 'no other room'
    problems.push(`${file.path}:${line}: ${home} must not import ${target}; it may import ${may}`)
  }
  return problems
}

/** The innermost room of a file, or the name of its folder when it has none. */
function roomOf(inside: string, rooms: Readonly<Record<string, unknown>>): string | undefined {
  const [first, second] = posix.dirname(inside).split('/')
  const inner = `${first}/${second}`
  if (first === '.') return undefined
  return rooms[inner] === undefined ? first : inner
}

function isWithin(room: string, outer: string): boolean {
  return room === outer || room.startsWith(`${outer}/`)
}

/** Tests and fakes put together what the rooms keep apart. */
export function isOutside(path: string): boolean {
  return isTest(path) || /-fake\.ts$|\/[a-z-]*sample[a-z-]*\.ts$/.test(path)
}

/** Circles of imports, types included: each as the files that can reach one another. */
export function importCircles(files: readonly SourceFile[]): string[] {
  const targets = new Map(files.map((file) => [file.path, relativeTargets(file)]))
  const reach = new Map<string, number>()
  const open: string[] = []
  const circles: string[] = []
  // Tarjan's way: a file that reaches nothing older than itself closes what lies above it.
  const visit = (path: string): number => {
    const order = reach.size
    let oldest = order
    reach.set(path, order)
    open.push(path)
    for (const target of targets.get(path) ?? []) {
      if (!targets.has(target)) continue
      if (!reach.has(target)) oldest = Math.min(oldest, visit(target))
      else if (open.includes(target)) oldest = Math.min(oldest, reach.get(target)!)
    }
    if (oldest === order) {
      const circle = open.splice(open.indexOf(path))
      if (circle.length > 1) circles.push(circle.sort().join(' ↔ '))
    }
    return oldest
  }
  for (const path of targets.keys()) if (!reach.has(path)) visit(path)
  return circles
}

function relativeTargets(file: SourceFile): string[] {
  return file.imports
    .filter(({ specifier }) => specifier.startsWith('.'))
    .map(({ specifier }) => posix.join(posix.dirname(file.path), specifier))
}
