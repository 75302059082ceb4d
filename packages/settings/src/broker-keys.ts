/**
 * The schema of every broker.conf setting that has an effect, in RocketMQ's spelling (`dLeger`
 * lacks a d). It is the only source of their types, ranges, units, defaults and descriptions:
 * docs/reference/settings.md is generated from it. A description names RocketMQ's default if it
 * differs.
 */
import {
  BadValue,
  booleanSetting,
  checkAddressList,
  checkAdvertised,
  checkBindAddress,
  checkSeparators,
  choiceSetting,
  integerSetting,
  LOG_LEVELS,
  type LogLevel,
  type Setting,
  type SettingValues,
  splitList,
  textSetting,
} from '@ringledger/base'
import { topicNameProblem } from '@ringledger/protocol'
import { AccessSchema } from './access-keys.ts'
import { DeliverySchema } from './delivery-keys.ts'
import { checkGroupAddress } from './group-address.ts'
import { MetricsSchema } from './metrics-keys.ts'
import { ObjectStoreSchema } from './object-store-keys.ts'
import { checkPeers } from './peers.ts'
import { RetentionSchema } from './retention-keys.ts'
import { checkDelayLevels, checkName, checkNodeId } from './value-checks.ts'

const MIB = 1024 * 1024
/** Java's `Integer.MAX_VALUE`: RocketMQ must be able to read the value. */
const MAX_INT = 2_147_483_647

/** What a frame of 16 MiB can carry beside a message's properties and the frame's header. */
const MAX_MESSAGE_BYTES = 16 * MIB - 256 * 1024

function checkIdList(text: string): string | undefined {
  const problems = splitList(text).map(checkNodeId)
  return checkSeparators(text) ?? problems.find((problem) => problem !== undefined)
}

function booleanOrAutoSetting(doc: string): Setting<boolean | 'auto'> {
  const explicit = booleanSetting({ doc, defaultValue: false })
  const parse = (text: string) => {
    const value = text.toLowerCase() === 'auto' ? 'auto' : explicit.parse(text)
    return value instanceof BadValue ? new BadValue('must be true, false or auto') : value
  }
  return { doc, defaultValue: 'auto', parse, format: String }
}

class AddressSchema {
  readonly brokerClusterName: Setting<string> = textSetting({
    doc: 'Name of the cluster that the broker belongs to.',
    defaultValue: 'DefaultCluster',
    check: checkName,
  })
  readonly brokerName: Setting<string> = textSetting({
    doc: 'Name of the broker group, as clients see it; equal on all replicas. Default: the host name.',
    defaultValue: '',
    check: checkName,
  })
  readonly brokerIP1: Setting<string> = textSetting({
    doc: 'IPv4 or IPv6 address or host name that the broker advertises to clients. A name is resolved at the start and while running, and clients and message ids get the address. Default: the first non-loopback address of this host. Both prefer IPv4. Without authentication or allowAnonymous, the default is 127.0.0.1.',
    defaultValue: '',
    check: checkAdvertised,
  })
  readonly brokerId: Setting<number> = integerSetting({
    doc: 'Has no effect with Raft: the leader has id 0, and follower nK has id K + 1. With enableDLegerCommitLog=false it must be 0.',
    defaultValue: 0,
    min: -1,
    max: MAX_INT,
  })
  readonly listenPort: Setting<number> = integerSetting({
    doc: 'Client port, for remoting and gRPC. It must differ from the ports in dLegerPeers. If it is free, the port 2 below is also opened, as the VIP channel of Java clients up to 4.4.0.',
    defaultValue: 10911,
    min: 1,
    max: 65535,
  })
  readonly bindAddress: Setting<string> = textSetting({
    doc: 'Local address of the client and replication ports. 0.0.0.0 means all, including those of IPv6 if brokerIP1, groupAddress or dLegerPeers has an IPv6 address; :: always includes them. Without authentication or allowAnonymous, the default is 127.0.0.1.',
    defaultValue: '0.0.0.0',
    check: checkBindAddress,
  })
  readonly groupAddress: Setting<string> = textSetting({
    doc: 'host:port of a floating IP or load balancer that reaches any replica of the broker group; equal on all replicas. Routes name it as the master, so clients resume at once after a failover (docs/operate/failover.md). If the host is brokerIP1, the replicas run on one machine and share the port. RingLedger only.',
    defaultValue: '',
    check: checkGroupAddress,
  })
  readonly groupListenPort: Setting<number> = integerSetting({
    doc: 'Local port for connections to groupAddress, if a load balancer maps ports or runs on this host. 0: the port of groupAddress. If it is free, the port 2 below is also opened. RingLedger only.',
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
    doc: 'Interval between registrations with the name servers.',
    unit: 'ms',
    defaultValue: 30_000,
    min: 10_000,
    max: 60_000,
    takesNearest: true,
  })
  readonly enableSplitRegistration: Setting<boolean> = booleanSetting({
    doc: 'Split the registration of many topics into several requests. Name servers with deleteTopicWithBrokerRegistration=true would keep only the topics of the last request.',
    defaultValue: false,
  })
  readonly splitRegistrationSize: Setting<number> = integerSetting({
    doc: 'Maximum number of topics in one request of a split registration.',
    defaultValue: 800,
    min: 2,
    max: MAX_INT,
    takesNearest: true,
  })
  readonly channelExpiredTimeout: Setting<number> = integerSetting({
    doc: 'A client is removed when it has sent no heartbeat for this long.',
    unit: 'ms',
    defaultValue: 120_000,
    min: 1_000,
    max: MAX_INT,
    takesNearest: true,
    isLive: true,
  })
  readonly logLevel: Setting<LogLevel> = choiceSetting<LogLevel>({
    doc: 'Least severe level that is logged. debug adds Raft events and requests (docs/operate/logs.md). RingLedger only.',
    defaultValue: 'info',
    choices: LOG_LEVELS,
    isLive: true,
  })
  readonly rocketmqHome: Setting<string> = textSetting({
    doc: 'Replaces ${ROCKETMQ_HOME} in paths. Default: the environment variable of that name.',
    defaultValue: '',
  })
}

class GroupSchema {
  readonly enableDLegerCommitLog: Setting<boolean> = booleanSetting({
    doc: "true: the log is replicated by Raft, even with a single replica. false: plain mode, a single broker without Raft on the commit log of a RocketMQ Master, which can reopen the store at any time (docs/operate/migrate-offline.md). RocketMQ's default: false.",
    defaultValue: true,
  })
  readonly brokerRole: Setting<'ASYNC_MASTER' | 'SYNC_MASTER' | 'SLAVE'> = choiceSetting({
    doc: 'Has no effect with Raft. With enableDLegerCommitLog=false the broker is a Master without Slaves, and SLAVE is rejected.',
    defaultValue: 'ASYNC_MASTER',
    choices: ['ASYNC_MASTER', 'SYNC_MASTER', 'SLAVE'],
  })
  readonly enableControllerMode: Setting<boolean> = booleanSetting({
    doc: "RocketMQ's controller mode is not supported, so true is rejected.",
    defaultValue: false,
  })
  readonly dLegerGroup: Setting<string> = textSetting({
    doc: 'Name of the Raft group; equal on all replicas. Default: brokerName.',
    defaultValue: '',
    check: checkName,
  })
  readonly dLegerPeers: Setting<string> = textSetting({
    doc: 'Initial replicas of the broker group, n0-host:port;n1-host:port;…, identical on all of them. IPv6 addresses need brackets. After a membership change (docs/operate/maintenance.md#membership-changes), the membership configuration in the log takes precedence. Default: a single replica, n0.',
    defaultValue: '',
    check: checkPeers,
  })
  readonly dLegerSelfId: Setting<string> = textSetting({
    doc: 'Id of this replica in dLegerPeers: a letter and a number. Default: the only entry with an address or the name of this host, or else whose DNS name leads here; that address is then advertised to clients too, unless brokerIP1 is set. RocketMQ requires this setting.',
    defaultValue: '',
    check: checkNodeId,
  })
  readonly dLegerWitnesses: Setting<string> = textSetting({
    doc: 'Replicas in dLegerPeers that are witnesses (docs/operate/witness.md), separated by ";", identical on all replicas. A witness votes and syncs the log, but keeps only what a data replica still lacks, and serves no client. RingLedger only.',
    defaultValue: '',
    check: checkIdList,
  })
  readonly joinsGroup: Setting<boolean> = booleanSetting({
    doc: 'true: this replica joins a running broker group, and waits for mqadmin addMember. It may stay true afterwards. RingLedger only.',
    defaultValue: false,
  })
  readonly siteName: Setting<string> = textSetting({
    doc: 'The site of this replica, in a cluster with a standby site (docs/operate/standby.md). dLegerPeers then lists only the replicas of this site. RingLedger only.',
    defaultValue: '',
    check: checkName,
  })
  readonly preferredLeaderId: Setting<string> = textSetting({
    doc: 'Replicas that lead whenever they can, separated by ";", in order of preference.',
    defaultValue: '',
    check: checkIdList,
  })
  readonly followersTakeSends: Setting<boolean> = booleanSetting({
    doc: 'Followers forward sends to the leader, and queue them briefly during an election. false: followers reject sends, and producers wait for a new route. RingLedger only.',
    defaultValue: true,
  })
  readonly grpcKeepClientEndpoints: Setting<boolean> = booleanSetting({
    doc: 'Routes for gRPC clients always name the endpoints that the client was configured with, and brokers forward its calls to other broker groups. Set it when clients reach several broker groups only through a load balancer or a mapped port. RingLedger only.',
    defaultValue: false,
  })
  readonly stopGraceMs: Setting<number> = integerSetting({
    doc: 'Graceful shutdown: a stopping replica transfers leadership, removes itself from the routes, and forwards client requests for this long. With 31000, clients with default settings lose no one-way message and do not notice a restart. RingLedger only.',
    unit: 'ms',
    defaultValue: 0,
    min: 0,
    max: 600_000,
  })
  readonly foundingWaitMs: Setting<number> = integerSetting({
    doc:
      'Replicas with empty stores bootstrap a broker group at once if all of dLegerPeers run. ' +
      'If only a majority does, they wait this long for the others, which may have the log of ' +
      'an existing broker group, and likewise for a name server that does not respond. ' +
      '-1: they always wait for all. With any other value, lost disks can ' +
      'lead to a second broker group. RingLedger only.',
    unit: 'ms',
    defaultValue: -1,
    min: -1,
    max: 86_400_000,
  })
  readonly electionTimeoutMs: Setting<number> = integerSetting({
    doc: 'A follower starts an election when it has not heard from the leader for 1 to 1.5 times this long. A low value causes needless elections under load. RingLedger only.',
    unit: 'ms',
    defaultValue: 400,
    min: 100,
    max: 60_000,
  })
  readonly heartbeatIntervalMs: Setting<number> = integerSetting({
    doc: 'Interval between the heartbeats of a leader that has nothing to replicate; at most a third of electionTimeoutMs. An idle leader slows down to 100 ms, if that is longer and at most a quarter of electionTimeoutMs. RingLedger only.',
    unit: 'ms',
    defaultValue: 50,
    min: 25,
    max: 20_000,
  })
  readonly threads: Setting<'auto' | 'folded' | 'separate'> = choiceSetting({
    doc: 'Thread layout. folded: client I/O, replication and consensus share one thread. separate: client I/O has its own threads. auto: separate with 4 CPU cores or more. RingLedger only.',
    defaultValue: 'auto',
    choices: ['auto', 'folded', 'separate'],
  })
  readonly sendMessageThreadPoolNums: Setting<number> = integerSetting({
    doc: 'Number of client I/O threads with threads=separate; at most 8, and at most half the CPU cores. 0: half the cores, divided among the leaders that the process can expect while another host is down, and at least 2.',
    defaultValue: 0,
    min: 0,
    max: 1024,
    takesNearest: true,
  })
  readonly logArenaSizeBytes: Setting<number> = integerSetting({
    doc: 'Size of the shared-memory cache for the newest part of the log; a power of two. With a small one, lagging followers and consumers are served from disk more often. RingLedger only.',
    unit: 'bytes',
    defaultValue: 32 * MIB,
    min: MIB,
    max: 1024 * MIB,
  })
  readonly clientMemorySizeBytes: Setting<number> = integerSetting({
    doc: 'Memory for requests in progress and unread responses. When it runs short, the clients that hold most have to wait. It is used only as needed. 0: an eighth of the memory of the host or container, divided among the broker groups of the process; at most 1 GiB. Values below 96 MiB count as 96 MiB. RingLedger only.',
    unit: 'bytes',
    defaultValue: 0,
    min: 0,
    max: 2 * 1024 * MIB,
  })
  readonly readCacheSizeBytes: Setting<number> = integerSetting({
    doc: 'Memory for consumers that are further behind than the arena: copies of the recent log, and a cache for reads from disk. It is used only as needed. 0: an eighth of the memory of the host or container, divided among the broker groups of the process; at most 4 GiB. Values below 16 MiB count as 16 MiB. RingLedger only.',
    unit: 'bytes',
    defaultValue: 0,
    min: 0,
    max: 64 * 1024 * MIB,
  })
}

class StoreSchema {
  readonly storePathRootDir: Setting<string> = textSetting({
    doc: 'Data directory. In all paths, ~/, ${user.home} and environment variables such as $HOME or ${ROCKETMQ_HOME} are expanded.',
    defaultValue: '${user.home}/store',
  })
  readonly storePathCommitLog: Setting<string> = textSetting({
    doc: 'Directory of a commit log from before DLedger mode; separate several with commas. Default: <storePathRootDir>/commitlog.',
    defaultValue: '',
  })
  readonly oldCommitLogWithout: Setting<string> = textSetting({
    doc: 'Replicas, n1;n2, for whose old commit log the first start does not wait. Messages that only they have are then missing. It also limits the wait of foundingWaitMs=-1 for replicas to 7 s, so remove it afterwards. Default: wait for all replicas. RingLedger only.',
    defaultValue: '',
    check: checkIdList,
  })
  readonly migrationPort: Setting<number> = integerSetting({
    doc: 'A replica with an empty store waits on this port for mqadmin migrate, which moves a running Apache broker group of the same brokerName here (docs/operate/migrate.md). Clients connect to it during the migration. 0: no live migration. RingLedger only.',
    defaultValue: 0,
    min: 0,
    max: 65535,
  })
  readonly storePathDLedgerCommitLog: Setting<string> = textSetting({
    doc: 'Directory of the log segments; only one. Default: <storePathRootDir>/dledger-<dLegerSelfId>/data.',
    defaultValue: '',
  })
  readonly flushDiskType: Setting<'SYNC_FLUSH' | 'ASYNC_FLUSH'> = choiceSetting({
    doc: "Durability of an acknowledged message. SYNC_FLUSH: synced (fsync) to the disks of a majority. ASYNC_FLUSH: in the page cache of a majority: it outlives their processes, but is lost if their hosts lose power, even after its delivery. RocketMQ's default: ASYNC_FLUSH.",
    defaultValue: 'SYNC_FLUSH',
    choices: ['SYNC_FLUSH', 'ASYNC_FLUSH'],
  })
  readonly mappedFileSizeCommitLog: Setting<number> = integerSetting({
    doc: 'Size of a log segment. It must be equal on all replicas and never change.',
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
    doc: "With less free space on the log's disk, sends are rejected with code 14 and leadership moves to a follower with more space. Consumers continue on this reserve: retries down to half of it, and pops and acknowledgements down to a quarter, or to 64 MiB if that is less. RingLedger only.",
    unit: 'bytes',
    defaultValue: 256 * MIB,
    min: 0,
    max: 1024 * 1024 * MIB,
  })
  readonly scrubBytesPerSecond: Setting<number> = integerSetting({
    doc: 'Speed of the background scrub, which finds corruption in the log and repairs it from other replicas. 1.5 MiB/s takes 0.1% of a core. 0: entries are verified only when read. RingLedger only.',
    unit: 'bytes',
    defaultValue: 1.5 * MIB,
    min: 0,
    max: 1024 * MIB,
  })
  readonly directLogWrites: Setting<boolean | 'auto'> = booleanOrAutoSetting(
    'Write the log with O_DIRECT, bypassing the page cache, with SYNC_FLUSH and where the file system supports it. This saves CPU time per message, but reads beyond the arena and readCacheSizeBytes wait for the disk. auto: true with threads=folded. RingLedger only.',
  )
}

class MessageSchema {
  readonly maxMessageSize: Setting<number> = integerSetting({
    doc: 'Maximum size of a new message body; set it on all replicas. Stored messages may be larger. The upper limit is what fits into a 16 MiB frame, the largest that clients accept. Above 5 MiB, a replica needs several hundred MiB more memory while many large messages arrive.',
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
    doc: 'Maximum number of queues of an automatically created topic.',
    defaultValue: 8,
    min: 1,
    max: 1024,
    takesNearest: true,
  })
  readonly brokerPermission: Setting<number> = integerSetting({
    doc: 'Client permissions on the broker: 6 read and write, 4 read, 2 write.',
    defaultValue: 6,
    min: 0,
    max: 7,
  })
  readonly pauseConsumption: Setting<boolean> = booleanSetting({
    doc: 'For emergencies: deliver no message to consumers, and pause redeliveries, delayed messages and check-backs. Sends and admin requests continue.',
    defaultValue: false,
    isLive: true,
  })
  readonly messageDelayLevel: Setting<string> = textSetting({
    doc: 'Delay of each level, from level 1 on. A stored message keeps the number of its level.',
    defaultValue: '1s 5s 10s 30s 1m 2m 3m 4m 5m 6m 7m 8m 9m 10m 20m 30m 1h 2h',
    check: checkDelayLevels,
  })
  readonly longPollingEnable: Setting<boolean> = booleanSetting({
    doc: 'Long polling: a pull that finds no message waits for as long as the client requests.',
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
    doc: 'Allow pull consumers to filter messages by their properties, with SQL92 expressions.',
    defaultValue: false,
    isLive: true,
  })
  readonly storeReplyMessageEnable: Setting<boolean> = booleanSetting({
    doc: 'Also store the replies to requests, in the reply topic of the cluster.',
    defaultValue: true,
    isLive: true,
  })
  readonly maxTransferCountOnMessageInMemory: Setting<number> = integerSetting({
    doc: 'Maximum number of messages in a pull response.',
    defaultValue: 32,
    min: 1,
    max: 10_000,
    takesNearest: true,
    isLive: true,
  })
  readonly maxTransferBytesOnMessageInMemory: Setting<number> = integerSetting({
    doc: 'Maximum size of a pull response. A single larger message is still sent.',
    unit: 'bytes',
    defaultValue: 256 * 1024,
    min: 1024,
    max: 8 * MIB,
    takesNearest: true,
    isLive: true,
  })
  readonly accessMessageInMemoryMaxRatio: Setting<number> = integerSetting({
    doc: "Messages within this share of the host's memory from the end of the log count as recent. A new consumer group reads a queue from its beginning if all of its messages are recent.",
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
    doc: 'Name of the region, sent to clients in every send response.',
    defaultValue: 'DefaultRegion',
    check: checkName,
  })
}

interface BrokerSchema
  extends AddressSchema,
    GroupSchema,
    StoreSchema,
    RetentionSchema,
    ObjectStoreSchema,
    MessageSchema,
    DeliverySchema,
    AccessSchema,
    MetricsSchema {}

export const brokerSchema: BrokerSchema = {
  ...new AddressSchema(),
  ...new GroupSchema(),
  ...new StoreSchema(),
  ...new RetentionSchema(),
  ...new ObjectStoreSchema(),
  ...new MessageSchema(),
  ...new DeliverySchema(),
  ...new AccessSchema(),
  ...new MetricsSchema(),
}

/** The settings as written; empty text means "not set". */
export type BrokerKeys = SettingValues<BrokerSchema>
