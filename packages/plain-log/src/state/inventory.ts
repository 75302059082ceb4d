/**
 * Names the state of Apache's broker that a migration does not carry over, each with a remedy.
 * Invariant: whatever would lose messages, topics or offsets blocks, until the operator has moved
 * its files out of the store. The table in docs/operate/migrate-offline.md lists every kind of
 * state.
 */
import { existsSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { isDirectory, names, readConfigFile, tableOf } from './config-file.ts'
import { currentOffsetsFile, groupsWithRequestModes } from './table-conversion.ts'

/** `code` is for programs and tests. `text` is the finding, `advice` the remedy. */
export interface StateProblem {
  readonly code:
    | 'ROCKSDB_TABLES'
    | 'ROCKSDB_POPS'
    | 'ROCKSDB_TRANSACTIONS'
    | 'ROCKSDB_QUEUES'
    | 'ROCKSDB_USERS'
    | 'COMPACTED_TOPICS'
    | 'TIERED_STORAGE'
    | 'STATIC_TOPICS'
    | 'FORBIDDEN_TOPICS'
    | 'ORDERLY_POPS'
    | 'REQUEST_MODES'
    | 'TWO_OFFSET_FILES'
    | 'UNKNOWN_FILES'
  readonly text: string
  readonly advice: string
  /** The store must not be used as it is. */
  readonly blocks: boolean
}

type Finder = (root: string) => StateProblem | false

const SHOWN_NAMES = 3

/** `root`: storePathRootDir. Reads only small files. */
export function stateProblems(root: string): StateProblem[] {
  return FINDERS.map((find) => find(root)).filter((problem) => problem !== false)
}

export function blockingState(root: string): StateProblem[] {
  return stateProblems(root).filter(({ blocks }) => blocks)
}

const rocksDbTables: Finder = (root) => {
  const tables = ['topics', 'subscriptionGroups', 'consumerOffsets', 'metadata']
  const found = databases(root, ...tables.map((name) => `config/${name}`))
  return (
    found.length > 0 && {
      code: 'ROCKSDB_TABLES',
      text: `topics, consumer groups and offsets are in RocksDB (${found.join(', ')}), and the JSON files may be outdated`,
      advice: `stop the consumers, run Apache's "mqadmin rocksDBConfigToJson -b <broker>" against its running broker, stop the broker, and move ${found.join(', ')} out of the store`,
      blocks: true,
    }
  )
}

const rocksDbTablesV2: Finder = (root) =>
  databases(root, 'config/rdb').length > 0 && {
    code: 'ROCKSDB_TABLES',
    text: 'topics, consumer groups and offsets are in RocksDB (config/rdb, configManagerVersion=v2), which Apache cannot export',
    advice:
      'stop the consumers, let an Apache Slave with configManagerVersion=v1 and storeType=default copy them from the running Master, and replace config/ with that of the Slave',
    blocks: true,
  }

const rocksDbPops: Finder = (root) =>
  hasData(root, 'kvStore') && {
    code: 'ROCKSDB_POPS',
    text: 'kvStore (RocksDB) may hold unacknowledged pops, whose messages would not be redelivered',
    advice:
      'stop the consumers, run Apache\'s "mqadmin exportPopRecord -b <broker>" against its running broker, stop the broker, and move kvStore out of the store',
    blocks: true,
  }

/** Timers and the key index share this database, and only the queue of half messages tells. */
const rocksDbTransactions: Finder = (root) => {
  const hasHalves = isDirectory(join(root, 'consumequeue', 'RMQ_SYS_ROCKSDB_TRANS_HALF_TOPIC'))
  return (
    hasData(root, 'rocksdbstore') &&
    (hasHalves || queueDatabases(root).length > 0) && {
      code: 'ROCKSDB_TRANSACTIONS',
      text: 'rocksdbstore may hold open transactions (transWriteOriginTransHalfEnable=false), which would never be committed',
      advice:
        "if that setting was used, stop sending transactional messages and leave Apache's broker and the producers running until every transaction has ended; then move rocksdbstore out of the store",
      blocks: true,
    }
  )
}

const rocksDbQueues: Finder = (root) =>
  queueDatabases(root).length > 0 && {
    code: 'ROCKSDB_QUEUES',
    text: `consume queues are in RocksDB (${queueDatabases(root).join(', ')}): the first start replaces them with files built from the commit log`,
    advice:
      'a queue whose messages have all expired continues at its highest consumer offset, or at 0: reset the offsets of broadcasting consumers of such queues',
    blocks: false,
  }

const rocksDbUsers: Finder = (root) => {
  const found = ['config/users', 'config/acls'].filter((name) => hasData(root, name))
  return (
    found.length > 0 && {
      code: 'ROCKSDB_USERS',
      text: `users and ACLs (${found.join(', ')}) are not migrated`,
      advice:
        'list them with "mqadmin listUser" and "listAcl" while Apache\'s broker runs, and create them again with "createUser" and "createAcl"',
      blocks: false,
    }
  )
}

const compactedTopics: Finder = (root) => {
  const topics = names(join(root, 'compaction', 'compactionLog'))
  return (
    topics.length > 0 && {
      code: 'COMPACTED_TOPICS',
      text: `compacted topics (${some(topics)}) become ordinary topics, and lose the messages that the commit log no longer has`,
      advice:
        'keep these topics on an Apache broker, or copy their messages elsewhere; then move compaction out of the store',
      blocks: true,
    }
  )
}

const tieredStorage: Finder = (root) => {
  const segments = readConfigFile(root, 'tieredStoreMetadata.json')?.commitLogFileSegmentTable
  return (
    usedKeys(segments).length > 0 && {
      code: 'TIERED_STORAGE',
      text: 'messages that only the tiered storage has would become unreadable',
      advice:
        'let every consumer group catch up with the local commit log, then move config/tieredStoreMetadata.json and its .bak out of the store',
      blocks: true,
    }
  )
}

const staticTopics: Finder = (root) => {
  const file = readConfigFile(root, 'topicQueueMapping.json')
  const mappings = Object.entries(tableOf(file?.topicQueueMappingInfoMap))
  const mapped = mappings.filter(([, mapping]) => !isIdentity(mapping)).map(([topic]) => topic)
  if (mapped.length > 0) {
    return {
      code: 'STATIC_TOPICS',
      text: `static topics (${some(mapped)}) have or had queues on other broker groups, so clients would see other queue ids and offsets`,
      advice: "move their clients to ordinary topics, and delete them on Apache's broker",
      blocks: true,
    }
  }
  return (
    mappings.length > 0 && {
      code: 'STATIC_TOPICS',
      text: `static topics (${some(mappings.map(([topic]) => topic))}) become ordinary topics with the same queues and offsets`,
      advice: 'restart their clients after the migration',
      blocks: false,
    }
  )
}

/** All queues are here, have always been, and have the ids and offsets that clients see. */
function isIdentity(mapping: unknown): boolean {
  const { hostedQueues, totalQueues } = tableOf(mapping)
  const queues = Object.entries(tableOf(hostedQueues))
  const isUnmoved = ([id, history]: [string, unknown]): boolean => {
    if (!Array.isArray(history) || history.length !== 1) return false
    const { queueId, logicOffset, startOffset } = tableOf(history[0])
    return queueId === Number(id) && logicOffset === startOffset
  }
  return queues.length === totalQueues && queues.every(isUnmoved)
}

const forbiddenTopics: Finder = (root) => {
  const groups = usedKeys(readConfigFile(root, 'subscriptionGroup.json')?.forbiddenTable)
  return (
    groups.length > 0 && {
      code: 'FORBIDDEN_TOPICS',
      text: `consumer groups (${some(groups)}) that are forbidden to read certain topics may read them again`,
      advice:
        'deny the topics in an ACL, or disable the consumer group with "updateSubGroup -s false"',
      blocks: false,
    }
  )
}

const orderlyPops: Finder = (root) => {
  const pairs = usedKeys(readConfigFile(root, 'consumerOrderInfo.json')?.table)
  return (
    pairs.length > 0 && {
      code: 'ORDERLY_POPS',
      text: `orderly pops (${some(pairs)}) resume at once at the first unacknowledged message, and count its deliveries from 0`,
      advice: 'to avoid duplicates, stop these consumers before the broker',
      blocks: false,
    }
  )
}

const requestModes: Finder = (root) => {
  const { leftOut } = groupsWithRequestModes(root)
  return (
    leftOut.length > 0 && {
      code: 'REQUEST_MODES',
      text: `the POP mode of ${some(leftOut)} is lost, because a consumer group has at most 64 attributes`,
      advice:
        'these push consumers pull instead; to keep POP, spread the topics over more consumer groups',
      blocks: false,
    }
  )
}

const twoOffsetFiles: Finder = (root) =>
  ['consumerOffset.json', 'lmqConsumerOffset.json'].every((name) =>
    existsSync(join(root, 'config', name)),
  ) && {
    code: 'TWO_OFFSET_FILES',
    text: `enableLmq was changed, so there are two files of consumer offsets: the newer config/${currentOffsetsFile(root)} is used`,
    advice:
      'if the store was copied without modification times, remove the outdated file and its .bak',
    blocks: false,
  }

const KNOWN_CONFIG: ReadonlySet<string> = new Set([
  ...['topics.json', 'subscriptionGroup.json', 'consumerOffset.json', 'lmqConsumerOffset.json'],
  ...['delayOffset.json', 'consumerFilter.json', 'consumerOrderInfo.json', 'broker.properties'],
  ...['messageRequestMode.json', 'topicQueueMapping.json', 'tieredStoreMetadata.json'],
  ...['timercheck', 'timermetrics', 'transactionMetrics', 'users', 'acls'],
  ...['topics', 'subscriptionGroups', 'consumerOffsets', 'metadata', 'rdb'],
])

/** A later release of Apache's, or a plug-in, may keep state that this list does not know. */
const unknownFiles: Finder = (root) => {
  const unknown = names(join(root, 'config'))
    .filter((name) => !KNOWN_CONFIG.has(name.replace(/\.(bak|tmp)$/, '')))
    .filter((name) => !name.startsWith('ringledger-'))
    .map((name) => `config/${name}`)
  return (
    unknown.length > 0 && {
      code: 'UNKNOWN_FILES',
      text: `${some(unknown)}: not part of a store of Apache RocketMQ 4.9 to 5.5, and not migrated`,
      advice: 'find out what wrote them; RingLedger leaves them unchanged',
      blocks: false,
    }
  )
}

const FINDERS: readonly Finder[] = [
  rocksDbTables,
  rocksDbTablesV2,
  rocksDbPops,
  rocksDbTransactions,
  rocksDbQueues,
  rocksDbUsers,
  compactedTopics,
  tieredStorage,
  staticTopics,
  forbiddenTopics,
  orderlyPops,
  requestModes,
  twoOffsetFiles,
  unknownFiles,
]

function queueDatabases(root: string): string[] {
  return databases(root, 'consumequeue', 'consumequeue_rocksdb')
}

/** Those of the directories that are RocksDB databases. A topic may be named CURRENT, too. */
function databases(root: string, ...directories: readonly string[]): string[] {
  return directories.filter(
    (name) => statSync(join(root, name, 'CURRENT'), { throwIfNoEntry: false })?.isFile() === true,
  )
}

/** Apache's broker creates some databases that it never writes to. */
function hasData(root: string, database: string): boolean {
  return names(join(root, database)).some(
    (name) => /\.(sst|log|blob)$/.test(name) && statSync(join(root, database, name)).size > 0,
  )
}

/** The keys of a table of tables whose table is not empty. */
function usedKeys(table: unknown): string[] {
  return Object.entries(tableOf(table))
    .filter(([, inner]) => Object.keys(tableOf(inner)).length > 0)
    .map(([key]) => key)
}

function some(all: readonly string[]): string {
  const more = all.length > SHOWN_NAMES ? ` and ${all.length - SHOWN_NAMES} more` : ''
  return all.slice(0, SHOWN_NAMES).join(', ') + more
}
