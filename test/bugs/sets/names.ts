/** Each of these bugs takes a name for a path on one kind of file system. */
import type { FakeFileSystem } from '../../../packages/io/src/disk/names-fake.ts'
import { type Bug, bugSet, type Suits } from '../bug.ts'

const MIXED_UP = /Passing|has lost files/

function on(fileSystem: FakeFileSystem): Suits {
  return ({ fileSystems }) => fileSystems?.includes(fileSystem) === true
}

export const NAMES: Bug[] = bugSet('names', { oracle: 'broker', from: 700_000_000, seeds: 8 }, [
  {
    name: 'case-shared',
    breaks: 'topics that differ in case share their files',
    failure: MIXED_UP,
    suits: on('macos'),
    edits: [['packages/io/src/disk/name-rules.ts', 'name.toLowerCase()', 'name']],
  },
  {
    name: 'unicode-shared',
    breaks: 'two forms of a character share their files',
    failure: MIXED_UP,
    suits: on('macos'),
    edits: [['packages/io/src/disk/name-rules.ts', 'PRINTABLE_ASCII.test(name)', 'true']],
  },
  {
    name: 'name-rejected',
    breaks: 'a name that the disk rejects stops the broker',
    failure: /EINVAL/,
    suits: on('windows'),
    edits: [['packages/io/src/disk/name-rules.ts', 'UNSAFE_ON_WINDOWS.test(name)', 'false']],
  },
])
