/** Formats messages as text, for traces and debug logs. */
import type { ReplicaIdentity } from '@ringledger/base'
import type { Membership } from '@ringledger/protocol'
import type { PeerMessage } from './messages.ts'

/** The message without its sender and receiver. */
export function describeMessage(message: PeerMessage): string {
  const head = `${message.type} term=${message.term}`
  switch (message.type) {
    case 'preVote':
      return `${head} next=${message.nextTerm} log=${message.lastTerm}@${message.endPosition}${describeFounding(message)}`
    case 'vote': {
      const transfer = message.transfer ? ' transfer' : ''
      return `${head} log=${message.lastTerm}@${message.endPosition}${transfer}${describeFounding(message)}`
    }
    case 'preVoteReply':
    case 'voteReply':
      return `${head} ${message.granted ? 'granted' : `rejected: ${message.reason}`}`
    case 'append': {
      const range = `${message.prevTerm}@${message.prevPosition}..${message.endPosition}`
      return `${head} ${range} commit=${message.commitPosition} round=${message.round}`
    }
    case 'install':
      return `${head} first=${message.firstIndex}@${message.firstPosition} round=${message.round}`
    case 'appendReply': {
      const { accepted, matchPosition, endPosition, conflictTerm, diskFull } = message
      const round = `round=${message.round}${diskFull ? ' full' : ''}`
      if (accepted) return `${head} match=${matchPosition} end=${endPosition} ${round}`
      return `${head} rejected, probe at ${conflictTerm}@${endPosition} ${round}`
    }
    case 'timeoutNow':
      return head
    case 'members': {
      const { committed, latest } = message
      return `${head} ${describeList(committed)}${latest === null ? '' : `, ${describeList(latest)}`}`
    }
    case 'membersSaved':
      return `${head} list=${message.listTerm}@${message.firstPosition}`
    case 'removed':
      return `${head} ${describeList(message.committed)}`
    case 'identity':
      return `${head} ${describeIdentity(message.identity)}${message.asks ? ', asks' : ''}`
    case 'admit':
      return `${head} disk=${message.diskId} until=${message.untilPosition}`
    case 'floor':
      return `${head} position=${message.position}`
  }
}

function describeFounding({ founds }: { readonly founds?: string }): string {
  return founds === undefined ? '' : ` founds=${founds}`
}

/** An uncommitted Raft group id is followed by a question mark. */
export function describeIdentity(identity: ReplicaIdentity): string {
  const { diskId, standing, groupId, groupCommitted, restored } = identity
  const group = groupId === '' ? '-' : `${groupId}${groupCommitted ? '' : '?'}`
  return `${standing} disk=${diskId} group=${group}${restored ? ' restored' : ''}`
}

/** The replicas and the start of their configuration. Learners are in brackets, witnesses starred. */
export function describeList({ firstPosition, term, members }: Membership): string {
  const names = members.map(({ id, votes, witness }) => {
    const name = witness ? `${id}*` : id
    return votes ? name : `(${name})`
  })
  return `${names.join(' ')} from ${term}@${firstPosition}`
}
