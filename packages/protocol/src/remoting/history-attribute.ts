/** The name of a topic attribute that brokers and tools share. */

/** Keeps a topic's messages in object storage after they have left the local log. */
export const HISTORY_RETENTION = 'tiered.retention.time'
