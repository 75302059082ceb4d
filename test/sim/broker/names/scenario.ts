/** The seeds whose replicas have different kinds of file systems. */
import type { FakeFileSystem } from '../../../../packages/io/src/disk/names-fake.ts'

const FILE_SYSTEMS: readonly FakeFileSystem[] = [
  'macos',
  'windows',
  'linux',
  'lowercase',
  'normalizing',
]

/** By the number of the replica. */
export function fileSystemsOf(seed: number, nodes: number): FakeFileSystem[] {
  return Array.from({ length: nodes }, (_, at) => FILE_SYSTEMS[(seed + at) % FILE_SYSTEMS.length]!)
}
