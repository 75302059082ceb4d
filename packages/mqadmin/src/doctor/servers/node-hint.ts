/**
 * The hint about a Node.js on which retention can stall sends. It is not a finding: that version is
 * supported, and scripts rely on the exit code of `doctor`.
 */
import { visible } from '@ringledger/base'
import { type ClusterFacts, nameOf } from '../facts/facts.ts'
import { latestOf } from '../facts/group-state.ts'

/** One hint for each such version. */
export function nodeHint({ nodes }: ClusterFacts): string {
  const byVersion = Map.groupBy(nodes, (node) =>
    latestOf(node)?.optional('nodeWithoutSystemFunctions'),
  )
  return Array.from(byVersion, ([version, own]) => {
    if (version === undefined) return ''
    const subject = visible(`Node.js ${version} at ${own.map(nameOf).join(', ')}`)
    return (
      `hint: with ${subject}, retention frees each segment at once, which can stall sends\n` +
      '  Node.js 26.1 or later frees them in steps\n'
    )
  }).join('')
}
