/**
 * Deduplicates clients, which may be connected to the leader twice: through its own address and
 * through the group address.
 */
export function oncePerClient<Member extends { readonly clientId: string }>(
  members: Iterable<Member>,
  { groupAddress }: { readonly groupAddress: string },
): Member[] {
  if (groupAddress === '') return [...members]
  return [...new Map(Array.from(members, (member) => [member.clientId, member])).values()]
}
