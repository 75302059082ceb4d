/** How a member of a broker group is called wherever people read it: `n1 (10.0.0.12)`. */

const MEMBER_ID = /^n\d+$/

/** `selfId`: its `dLegerSelfId`; one that is in no Raft group is called by its address. */
export function replicaName(selfId: string | undefined, address: string): string {
  return selfId !== undefined && MEMBER_ID.test(selfId) ? `${selfId} (${hostOf(address)})` : address
}

function hostOf(address: string): string {
  return address.replace(/:\d+$/, '').replace(/^\[(.*)\]$/, '$1')
}

/** Whether this member only copies the log; `learners` is what a broker says of its group. */
export function isLearner(selfId: string | undefined, learners: string | undefined): boolean {
  return selfId !== undefined && (learners ?? '').split(';').includes(selfId)
}

/** The members in `dLegerPeers`, by id; their addresses have the port of the group. */
export function peersIn(dLegerPeers: string | undefined): ReadonlyMap<string, string> {
  const peers = (dLegerPeers ?? '').split(';').flatMap((peer) => {
    const [, id, address] = /^\s*(\w+)-(.+?)\s*$/.exec(peer) ?? []
    return id === undefined || address === undefined ? [] : [[id, address] as const]
  })
  return new Map(peers)
}
