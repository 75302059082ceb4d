/** A client may be connected to the leader twice: by its own address and by the group address. */
export function oncePerClient<Member extends { readonly clientId: string }>(
  members: Iterable<Member>,
  { groupAddress }: { readonly groupAddress: string },
): Member[] {
  if (groupAddress === '') return [...members]
  return [...new Map(Array.from(members, (member) => [member.clientId, member])).values()]
}
