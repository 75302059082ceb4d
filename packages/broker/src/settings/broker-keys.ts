/**
 * Every setting of a broker.conf that has an effect here, in RocketMQ's spelling (which lacks the d
 * in `dLeger`). Owns type, range, unit, default and documentation of each: docs/operate/settings.md
 * is made from this file. A default that differs from RocketMQ's is named in the sentence.
 */
import {
  booleanSetting,
  choiceSetting,
  integerSetting,
  type Setting,
  type SettingValues,
  textSetting,
} from '@ringledger/base'
import {
  checkAddressList,
  checkAdvertised,
  checkBindAddress,
  checkSeparators,
  splitList,
} from '@ringledger/base/internal'
import { topicNameProblem } from '@ringledger/protocol'
import { AccessSchema } from './access-keys.ts'
import { DeliverySchema } from './delivery-keys.ts'
import { checkGroupAddress } from './group-address.ts'
import { MetricsSchema } from './metrics-keys.ts'
import { checkPeers } from './peers.ts'
import { RetentionSchema } from './retention-keys.ts'
import { checkDelayLevels, checkName, checkNodeId } from './value-checks.ts'

const MIB = 1024 * 1024
/** The highest int of Java: RocketMQ must be able to read the value. */
const MAX_INT = 2_147_483_647

/** What a frame of 16 MiB can carry beside a message's properties and the frame's header. */
const MAX_MESSAGE_BYTES = 16 * MIB - 256 * 1024

function checkIdList(text: string): string | undefined {
  const problems = splitList(text).map(checkNodeId)
  return checkSeparators(text) ?? problems.find((problem) => problem !== undefined)
}

class AddressSchema {
  readonly brokerClusterName: Setting<string> = textSetting({
    doc: 'Name of the cluster that the broker belongs to.',
    defaultValue: 'DefaultCluster',
    check: checkName,
  })
  readonly brokerName: Setting<string> = textSetting({
    doc: 'Name by which clients know the group; equal on all members. Default: the host name.',
    defaultValue: '',
    check: checkName,
  })
  readonly brokerIP1: Setting<string> = textSetting({
    doc: 'IPv4 address or host name at which clients reach the broker. The broker looks a name up, also while it runs: clients and message ids get the address. Default: the first address of this machine that is not a loopback address.',
    defaultValue: '',
    check: checkAdvertised,
  })
  readonly brokerId: Setting<number> = integerSetting({
    doc: 'Has no effect in a group: the leader has id 0, and a follower nK has id K + 1. With enableDLegerCommitLog=false it must be 0.',
    defaultValue: 0,
    min: -1,
    max: MAX_INT,
  })
  readonly listenPort: Setting<number> = integerSetting({
    doc: 'Port for clients. It must differ from the ports in dLegerPeers. The port two below it is taken as well if it is free, for Java clients up to 4.4.0.',
    defaultValue: 10911,
    min: 1,
    max: 65535,
  })
  readonly bindAddress: Setting<string> = textSetting({
    doc: 'Local address of the ports for clients and members; 0.0.0.0 means all.',
    defaultValue: '0.0.0.0',
    check: checkBindAddress,
  })
  readonly groupAddress: Setting<string> = textSetting({
    doc: 'host:port of a floating IP or load balancer that reaches any replica of the broker group; equal on all replicas. Routes name it as the master, so clients resume at once after a failover (docs/operate/failover.md). If the host is brokerIP1, the replicas run on one machine and share the port. RingLedger only.',
    defaultValue: '',
    check: checkGroupAddress,
  })
  readonly groupListenPort: Setting<number> = integerSetting({
    doc: 'Local port for connections to groupAddress, where a load balancer maps ports or runs on this host. 0: the port of groupAddress. The port two below it is taken as well if it is free. RingLedger only.',
    defaultValue: 0,
    min: 0,
    max: 65535,
  })
  readonly namesrvAddr: Setting<string> = textSetting({
    doc: 'Name servers, host:port;host:port. Default: the environment variable NAMESRV_ADDR. Clients cannot find a broker that has no name server.',
    defaultValue: '',
    check: checkAddressList,
  })
  readonly registerNameServerPeriod: Setting<number> = integerSetting({
    doc: 'Time between two registrations at the name servers.',
    unit: 'ms',
    defaultValue: 30_000,
    min: 10_000,
    max: 60_000,
    takesNearest: true,
  })
  readonly enableSplitRegistration: Setting<boolean> = booleanSetting({
    doc: 'Register many topics with several requests. Name servers with deleteTopicWithBrokerRegistration=true would keep only those of the last one.',
    defaultValue: false,
  })
  readonly splitRegistrationSize: Setting<number> = integerSetting({
    doc: 'Highest number of topics in one of these requests.',
    defaultValue: 800,
    min: 2,
    max: MAX_INT,
    takesNearest: true,
  })
  readonly channelExpiredTimeout: Setting<number> = integerSetting({
    doc: 'A client is dropped when it has sent no heartbeat for this long.',
    unit: 'ms',
    defaultValue: 120_000,
    min: 1_000,
    max: MAX_INT,
    takesNearest: true,
    isLive: true,
  })
  readonly rocketmqHome: Setting<string> = textSetting({
    doc: 'Replaces ${ROCKETMQ_HOME} in paths. Default: the environment variable of that name.',
    defaultValue: '',
  })
}

class GroupSchema {
  readonly enableDLegerCommitLog: Setting<boolean> = booleanSetting({
    doc: "true: the log is replicated by Raft, also in a group of one. false: plain mode, one node without Raft on the commit log of RocketMQ's Master, which can take its store back at any time (docs/operate/migrate.md). RocketMQ's default: false.",
    defaultValue: true,
  })
  readonly brokerRole: Setting<'ASYNC_MASTER' | 'SYNC_MASTER' | 'SLAVE'> = choiceSetting({
    doc: 'Has no effect in a group. With enableDLegerCommitLog=false the broker is a Master without Slaves, and SLAVE is refused.',
    defaultValue: 'ASYNC_MASTER',
    choices: ['ASYNC_MASTER', 'SYNC_MASTER', 'SLAVE'],
  })
  readonly enableControllerMode: Setting<boolean> = booleanSetting({
    doc: "RocketMQ's other kind of replication. true is refused.",
    defaultValue: false,
  })
  readonly dLegerGroup: Setting<string> = textSetting({
    doc: 'Name of the Raft group; equal on all members. Default: brokerName.',
    defaultValue: '',
    check: checkName,
  })
  readonly dLegerPeers: Setting<string> = textSetting({
    doc: 'The members with which the group begins, n0-host:port;n1-host:port;…, written alike on each of them. IPv6 addresses need brackets. Once members were added or removed (docs/operate/three-servers.md#membership-changes), the log knows better. Default: a group of one, n0.',
    defaultValue: '',
    check: checkPeers,
  })
  readonly dLegerSelfId: Setting<string> = textSetting({
    doc: 'Id of this node in dLegerPeers: a letter and a number. Default: that of the only member with an address, or the host name, of this machine. Clients then get that address, too, unless brokerIP1 is set. RocketMQ needs this setting.',
    defaultValue: '',
    check: checkNodeId,
  })
  readonly joinsGroup: Setting<boolean> = booleanSetting({
    doc: 'true: this node is to be added to a group that runs, and waits for mqadmin addMember. It may stay true afterwards. RingLedger only.',
    defaultValue: false,
  })
  readonly preferredLeaderId: Setting<string> = textSetting({
    doc: 'Members that should lead when they can, separated by ";"; the most wanted one first.',
    defaultValue: '',
    check: checkIdList,
  })
  readonly followersTakeSends: Setting<boolean> = booleanSetting({
    doc: 'Followers hand sends on to their leader, and let them wait while there is none. false: they refuse them, so that producers wait for a new route. RingLedger only.',
    defaultValue: true,
  })
  readonly grpcKeepClientEndpoints: Setting<boolean> = booleanSetting({
    doc: 'Routes for gRPC clients always name the endpoints that the client was configured with, and brokers forward its calls to other broker groups. Set it when clients reach several broker groups only through a load balancer or a mapped port. RingLedger only.',
    defaultValue: false,
  })
  readonly stopGraceMs: Setting<number> = integerSetting({
    doc: 'A member that stops first hands leadership over, leaves the routes of clients, and then hands on for so long what they still send to it. With 31000 no client with default settings loses a one-way message, or notices the restart. RingLedger only.',
    unit: 'ms',
    defaultValue: 0,
    min: 0,
    max: 600_000,
  })
  readonly foundingWaitMs: Setting<number> = integerSetting({
    doc: 'Replicas with empty stores found a broker group at once if all of dLegerPeers run. If only a majority does, they wait this long for the others, which may have the log of an existing group. -1: they always wait for all, so that lost disks can never lead to a second group; configure writes that. RingLedger only.',
    unit: 'ms',
    defaultValue: 7000,
    min: -1,
    max: 86_400_000,
  })
  readonly electionTimeoutMs: Setting<number> = integerSetting({
    doc: 'A follower starts an election when it has not heard from the leader for this long, or up to half as long again. A low value causes needless elections under load. RingLedger only.',
    unit: 'ms',
    defaultValue: 400,
    min: 100,
    max: 60_000,
  })
  readonly heartbeatIntervalMs: Setting<number> = integerSetting({
    doc: 'Time between two heartbeats of a leader that has nothing to send; at most a third of electionTimeoutMs. When nothing has happened for a while, they come every 100 ms, if that is longer and a quarter of electionTimeoutMs allows it. RingLedger only.',
    unit: 'ms',
    defaultValue: 50,
    min: 25,
    max: 20_000,
  })
  readonly threads: Setting<'auto' | 'folded' | 'separate'> = choiceSetting({
    doc: 'folded: clients, members and consensus share one thread. separate: clients have threads of their own. auto: separate on machines with four cores or more. RingLedger only.',
    defaultValue: 'auto',
    choices: ['auto', 'folded', 'separate'],
  })
  readonly sendMessageThreadPoolNums: Setting<number> = integerSetting({
    doc: 'Number of threads for clients with threads=separate; at most 8, and half the number of cores. 0 means 2.',
    defaultValue: 0,
    min: 0,
    max: 1024,
    takesNearest: true,
  })
  readonly logArenaSizeBytes: Setting<number> = integerSetting({
    doc: 'Shared memory for the newest part of the log; a power of two. With a small one, slow followers and consumers are served from files more often. RingLedger only.',
    unit: 'bytes',
    defaultValue: 32 * MIB,
    min: MIB,
    max: 1024 * MIB,
  })
}

class StoreSchema {
  readonly storePathRootDir: Setting<string> = textSetting({
    doc: 'Directory of the store. In all paths ~/, ${user.home} and variables of the environment, such as $HOME or ${ROCKETMQ_HOME}, are replaced.',
    defaultValue: '${user.home}/store',
  })
  readonly storePathCommitLog: Setting<string> = textSetting({
    doc: 'Directory of a commit log from before DLedger; several are separated by commas. Default: <storePathRootDir>/commitlog.',
    defaultValue: '',
  })
  readonly oldCommitLogWithout: Setting<string> = textSetting({
    doc: 'Members, n1;n2, for whose old commit log the first start of a group does not wait. Messages that only they have are then missing. By default it waits for all members. RingLedger only.',
    defaultValue: '',
    check: checkIdList,
  })
  readonly storePathDLedgerCommitLog: Setting<string> = textSetting({
    doc: "Directory of the log's segments; only one. Default: <storePathRootDir>/dledger-<dLegerSelfId>/data.",
    defaultValue: '',
  })
  readonly flushDiskType: Setting<'SYNC_FLUSH' | 'ASYNC_FLUSH'> = choiceSetting({
    doc: "Where an acknowledged message is. SYNC_FLUSH: on the disks of a majority. ASYNC_FLUSH: in the memory of a majority; it is lost when they all lose power. RocketMQ's default: ASYNC_FLUSH.",
    defaultValue: 'SYNC_FLUSH',
    choices: ['SYNC_FLUSH', 'ASYNC_FLUSH'],
  })
  readonly mappedFileSizeCommitLog: Setting<number> = integerSetting({
    doc: 'Size of a log segment. It must be equal on all members and never change.',
    unit: 'bytes',
    defaultValue: 1024 * MIB,
    min: 64 * 1024,
    max: MAX_INT,
  })
  readonly mappedFileSizeConsumeQueue: Setting<number> = integerSetting({
    doc: 'Size of a consume queue file, rounded up to a multiple of 20. It must never change.',
    unit: 'bytes',
    defaultValue: 6_000_000,
    min: 20,
    max: MAX_INT,
  })
  readonly maxHashSlotNum: Setting<number> = integerSetting({
    doc: 'Hash slots of a key index file. It must never change.',
    defaultValue: 5_000_000,
    min: 1,
    max: 500_000_000,
  })
  readonly maxIndexNum: Setting<number> = integerSetting({
    doc: 'Entries of a key index file. It must never change.',
    defaultValue: 20_000_000,
    min: 1,
    max: 100_000_000,
  })
  readonly minimumFreeDiskBytes: Setting<number> = integerSetting({
    doc: "When the log's disk has less free space, new messages are refused with code 14, and a follower with more space leads. Accepted messages are still written; queues, index and tables need some of the space. RingLedger only.",
    unit: 'bytes',
    defaultValue: 256 * MIB,
    min: 0,
    max: 1024 * 1024 * MIB,
  })
  readonly scrubBytesPerSecond: Setting<number> = integerSetting({
    doc: "How fast the log's files are searched for damage, which is repaired from the other members. 1.5 MiB/s takes a thousandth of a core. 0: only what is read is checked. RingLedger only.",
    unit: 'bytes',
    defaultValue: 1.5 * MIB,
    min: 0,
    max: 1024 * MIB,
  })
  readonly directLogWrites: Setting<boolean> = booleanSetting({
    doc: 'Write the log past the page cache (O_DIRECT) where the file system can. It takes less processor time per message; readers of messages that are no longer in logArenaSizeBytes wait for the disk. RingLedger only.',
    defaultValue: true,
  })
}

class MessageSchema {
  readonly maxMessageSize: Setting<number> = integerSetting({
    doc: 'Longest message body; equal on all members. A frame of 16 MiB, the longest that clients accept, carries at most the highest value. Above 5 MiB a node needs several hundred MiB more memory while many long messages arrive.',
    unit: 'bytes',
    defaultValue: 4 * MIB,
    min: 1024,
    max: MAX_MESSAGE_BYTES,
    takesNearest: true,
  })
  readonly autoCreateTopicEnable: Setting<boolean> = booleanSetting({
    doc: 'Create an unknown topic when a message for it arrives.',
    defaultValue: true,
    isLive: true,
  })
  readonly autoCreateSubscriptionGroup: Setting<boolean> = booleanSetting({
    doc: 'Create an unknown consumer group when its first consumer connects.',
    defaultValue: true,
    isLive: true,
  })
  readonly defaultTopicQueueNums: Setting<number> = integerSetting({
    doc: 'Highest number of queues of a topic that its first message creates.',
    defaultValue: 8,
    min: 1,
    max: 1024,
    takesNearest: true,
  })
  readonly brokerPermission: Setting<number> = integerSetting({
    doc: 'What clients may do: 6 read and write, 4 read, 2 write.',
    defaultValue: 6,
    min: 0,
    max: 7,
  })
  readonly messageDelayLevel: Setting<string> = textSetting({
    doc: 'Delay of each level, from level 1 on. A stored message keeps the number of its level.',
    defaultValue: '1s 5s 10s 30s 1m 2m 3m 4m 5m 6m 7m 8m 9m 10m 20m 30m 1h 2h',
    check: checkDelayLevels,
  })
  readonly longPollingEnable: Setting<boolean> = booleanSetting({
    doc: 'Let a pull that finds no message wait for as long as its client asks.',
    defaultValue: true,
    isLive: true,
  })
  readonly shortPollingTimeMills: Setting<number> = integerSetting({
    doc: 'How long a pull waits for messages when long polling is off.',
    unit: 'ms',
    defaultValue: 1_000,
    min: 1,
    max: 60_000,
    takesNearest: true,
    isLive: true,
  })
  readonly litePullMessageEnable: Setting<boolean> = booleanSetting({
    doc: 'Serve lite pull consumers.',
    defaultValue: true,
    isLive: true,
  })
  readonly enablePropertyFilter: Setting<boolean> = booleanSetting({
    doc: 'Let consumers choose messages by their properties, with SQL92 expressions.',
    defaultValue: false,
    isLive: true,
  })
  readonly storeReplyMessageEnable: Setting<boolean> = booleanSetting({
    doc: 'Also store the replies to requests, in the reply topic of the cluster.',
    defaultValue: true,
    isLive: true,
  })
  readonly maxTransferCountOnMessageInMemory: Setting<number> = integerSetting({
    doc: 'Highest number of messages in the answer to a pull.',
    defaultValue: 32,
    min: 1,
    max: 10_000,
    takesNearest: true,
    isLive: true,
  })
  readonly maxTransferBytesOnMessageInMemory: Setting<number> = integerSetting({
    doc: 'Highest number of bytes in the answer to a pull. A single longer message is still sent.',
    unit: 'bytes',
    defaultValue: 256 * 1024,
    min: 1024,
    max: 8 * MIB,
    takesNearest: true,
    isLive: true,
  })
  readonly accessMessageInMemoryMaxRatio: Setting<number> = integerSetting({
    doc: "How much of the machine's memory the newest messages may fill and still count as new. A new consumer group reads a queue from its beginning if all of its messages are new.",
    unit: 'percent',
    defaultValue: 40,
    min: 1,
    max: 100,
    takesNearest: true,
    isLive: true,
  })
  readonly traceTopicEnable: Setting<boolean> = booleanSetting({
    doc: 'Create the topic for message traces at start.',
    defaultValue: false,
  })
  readonly msgTraceTopicName: Setting<string> = textSetting({
    doc: 'Name of the topic that traceTopicEnable creates.',
    defaultValue: 'RMQ_SYS_TRACE_TOPIC',
    check: topicNameProblem,
  })
  readonly traceOn: Setting<boolean> = booleanSetting({
    doc: 'Allow clients to send message traces.',
    defaultValue: true,
  })
  readonly regionId: Setting<string> = textSetting({
    doc: 'Name of the region, sent to clients with every answer.',
    defaultValue: 'DefaultRegion',
    check: checkName,
  })
}

interface BrokerSchema
  extends AddressSchema,
    GroupSchema,
    StoreSchema,
    RetentionSchema,
    MessageSchema,
    DeliverySchema,
    AccessSchema,
    MetricsSchema {}

export const brokerSchema: BrokerSchema = {
  ...new AddressSchema(),
  ...new GroupSchema(),
  ...new StoreSchema(),
  ...new RetentionSchema(),
  ...new MessageSchema(),
  ...new DeliverySchema(),
  ...new AccessSchema(),
  ...new MetricsSchema(),
}

/** The settings as written; empty text means "not set". */
export type BrokerKeys = SettingValues<BrokerSchema>
