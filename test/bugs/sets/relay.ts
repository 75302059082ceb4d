/** Bugs in the relay that show with many clients, or only after a failover. */
import { type Bug, bugSet } from '../bug.ts'

const RANDOM = [
  'packages/relay/src/connections/relayed-connection.slow.test.ts',
  'requests keep their order',
] as const
const STALLED = [
  'packages/relay/src/connections/stalled-clients.test.ts',
  'stalled readers',
] as const

export const RELAY: Bug[] = bugSet('relay', { oracle: 'test', test: RANDOM }, [
  {
    name: 'send-behind-crowd',
    breaks: 'a send waits until all idle clients have been connected to the new leader',
    edits: [
      [
        'packages/relay/src/connections/pending-requests.ts',
        'return Urgency.REQUEST',
        'return Urgency.IDLE',
      ],
    ],
  },
  {
    name: 'commit-after-pull',
    breaks: 'a repeated commit undoes that of a later pull',
    edits: [
      ['packages/relay/src/connections/pending-requests.ts', 'return isStale || ', 'return '],
    ],
  },
  {
    name: 'stalled-readers-stay',
    breaks: 'readers that have stalled keep the memory from the others for 10 s',
    test: STALLED,
    edits: [
      ['packages/relay/src/connections/relayed-connection.ts', '&& account.isBlocking', '&& false'],
    ],
  },
  {
    name: 'sessions-mixed',
    breaks: "a client without a certificate gets a session that was made with the relay's",
    test: ['packages/relay/src/connections/relay-tls.integration.test.ts', 'hops resume'],
    edits: [['packages/network/src/tls/dialing.ts', 'options.secureContext ?? options', 'server']],
  },
  {
    name: 'other-cluster-followed',
    breaks: 'a relay sends its clients to another cluster whose name server it was given',
    test: ['packages/relay/src/groups/group-binding.test.ts', "another cluster's name server"],
    edits: [['packages/relay/src/groups/group-binding.ts', 'trusted.has(nameServer) && ', '']],
  },
])
