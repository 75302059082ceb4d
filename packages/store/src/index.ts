/** The store of the broker thread: queues, key index, and reads that never wait for the disk. */
export { ColdReads } from './store/backlog/cold-reads.ts'
export { ReadAhead } from './store/backlog/read-ahead.ts'
export { BrokerStore } from './store/broker-store.ts'
export { ReadWait } from './store/cache/read-turns.ts'
export { orWhenPending, PENDING, Reads, rethrowIfPending } from './store/cache/reads.ts'
export { EntryPlan, PlanKind } from './store/entries/entry-plan.ts'
export { LogWalk } from './store/entries/log-walk.ts'
export { MessageScan } from './store/entries/message-scan.ts'
export { TIMER_STEP_MS, timerDueMs } from './store/entries/timer-due.ts'
export { KeyIndex, type KeyPage } from './store/index/key-index.ts'
export type { SeenKeys } from './store/index/seen-keys.ts'
export {
  CorruptLogError,
  type LocateLog,
  type LogFiles,
  orWhenCorrupt,
} from './store/log/log-files.ts'
export { type IndexedMessage, MessageReader } from './store/log/message-reader.ts'
export { messagesWithKey } from './store/log/messages-with-key.ts'
export { RecentLog } from './store/log/recent-log.ts'
export { AddedMessages } from './store/queues/added-messages.ts'
export { ConsumeQueue } from './store/queues/consume-queue.ts'
export { QueueReaders } from './store/queues/queue-readers.ts'
export { findOldestReadable } from './store/queues/queue-search.ts'
export { WaitingTimers } from './store/timers/waiting-timers.ts'
export { WriterClient } from './store/writer/writer-port.ts'
