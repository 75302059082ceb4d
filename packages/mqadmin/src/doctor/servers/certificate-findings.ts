/** Findings about server certificates that expire soon. They are visible only over TLS. */

import { amount } from '../../client/text.ts'
import type { ClusterFacts, Finding } from '../facts/facts.ts'

const SOON_DAYS = 30
const DAY_MS = 86_400_000

export function findExpiringCertificates(
  { nameServers, nodes, groupCertificates = [] }: ClusterFacts,
  nowMs: number = Date.now(),
): Finding[] {
  const fronts = groupCertificates.map((one) => ({
    ...one,
    address: `the group address ${one.address}`,
  }))
  const servers = [...nameServers, ...nodes, ...fronts].filter(
    ({ certificateEndsAtMs = Number.POSITIVE_INFINITY }) =>
      certificateEndsAtMs < nowMs + SOON_DAYS * DAY_MS,
  )
  // Servers often share a certificate.
  const byEnd = Map.groupBy(servers, ({ certificateEndsAtMs }) => certificateEndsAtMs as number)
  return [...byEnd]
    .sort(([left], [right]) => left - right)
    .map(([endsAtMs, having]) => {
      const addresses = having.map(({ address }) => address).join(', ')
      const hasFront = fronts.some((front) => having.includes(front))
      const days = Math.floor((endsAtMs - nowMs) / DAY_MS)
      const ends = endsAtMs < nowMs ? 'has expired' : `expires in ${amount(days, 'day', 'days')}`
      return {
        kind: 'certificateEnds',
        problem: `the certificate of ${addresses} ${ends}: clients that verify certificates reject an expired one`,
        advice: `replace the files of tls.server.certPath and keyPath${hasFront ? ', also on every relay' : ''}; servers reload them automatically`,
      }
    })
}
