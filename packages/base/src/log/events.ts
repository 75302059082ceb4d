/**
 * The catalogue of log events: code, level and description for operators. `npm run docs` generates
 * docs/reference/log-events.md from this table. Invariant: operators alert on the codes, so a
 * released code keeps its name and meaning.
 */
export const LOG_EVENTS = {
  'process.thread_failed': {
    level: 'error',
    meaning:
      'A thread of the broker failed, and the broker stops. The line names the cause; for a disk error, replace the disk.',
  },
  'process.broker_group_failed': {
    level: 'error',
    meaning:
      'One broker group of the process failed or did not start. Correct the cause that the line names.',
  },
  'process.shutdown_forced': {
    level: 'warn',
    meaning:
      'A second signal ended the process without a clean shutdown. The next start runs recovery.',
  },
  'process.shutdown_failed': {
    level: 'error',
    meaning: 'The shutdown failed or timed out. The next start runs recovery; check the disk.',
  },
  'process.host_lookup_failed': {
    level: 'warn',
    meaning:
      'The host name in `brokerIP1` does not resolve, so clients get the last known address. Check DNS.',
  },
  'config.warning': {
    level: 'warn',
    meaning: 'A setting is ignored, deprecated or risky. Correct the setting that the line names.',
  },
  'config.changed': {
    level: 'info',
    meaning: 'An administrator changed settings at run time.',
  },
  'log.suppressed': {
    level: 'warn',
    meaning: 'The rate limit dropped `count` lines of the event `suppressed`. See that event.',
  },
  'log.dropped': {
    level: 'warn',
    meaning:
      'A program that embeds the log blocked its event loop for so long that lines were lost.',
  },
  'log.debug_suppressed': {
    level: 'debug',
    meaning: 'The rate limit dropped `count` debug lines of the event `suppressed`.',
  },
  'raft.halted': {
    level: 'error',
    meaning:
      'The replica left its Raft group, usually after a disk error. Correct the cause and restart it.',
  },
  'raft.snapshot_failed': {
    level: 'error',
    meaning:
      'A state machine of the library could not save its snapshot, so its log grows. Correct the cause; the replica retries.',
  },
  'raft.snapshot_unavailable': {
    level: 'warn',
    meaning:
      'A state machine of the library could not load or fetch a snapshot, and tries another source. If this repeats, start a replica that has the state.',
  },
  'raft.digest_failed': {
    level: 'error',
    meaning:
      'The `digest` of a state machine of the library has failed, so a divergence would not be noticed. Correct it.',
  },
  'raft.state_diverged': {
    level: 'error',
    meaning:
      'Two state machines of the library have different digests at the same index. Make `apply` deterministic and equal on all replicas, then start the wrong replica empty.',
  },
  'raft.election_blocked': {
    level: 'warn',
    meaning:
      'No leader can be elected. The line names the replicas to start, or the recovery procedure.',
  },
  'raft.peer_rejected': {
    level: 'warn',
    meaning:
      'A replica connection failed its handshake. Compare the settings, secrets and certificates of both sides.',
  },
  'raft.secret_not_required': {
    level: 'warn',
    meaning:
      'The replication port admits replicas that do not prove the secret, as during an upgrade or a downgrade. Finish that procedure.',
  },
  'raft.secret_not_saved': {
    level: 'warn',
    meaning:
      'The store could not record that replicas must prove the secret. It is required until the next start. Check the disk.',
  },
  'raft.peer_reconnected': {
    level: 'warn',
    meaning:
      'A replica opened a second connection, which replaces the first. If it recurs, look for a duplicate replica id.',
  },
  'raft.replica_degraded': {
    level: 'warn',
    meaning:
      'A replica is alive but should not lead. A degraded leader transfers leadership if a follower is healthy. `mqadmin doctor` gives the remedy.',
  },
  'raft.peer_slow': {
    level: 'warn',
    meaning:
      'A follower does not read its entries fast enough and is disconnected. Check its CPU, disk and network.',
  },
  'raft.message_malformed': {
    level: 'error',
    meaning:
      'A replica sent an invalid message and is disconnected. Check its release and the network.',
  },
  'raft.entries_rejected': {
    level: 'error',
    meaning:
      'Replicated entries failed verification. Check the memory and disk of the sender, and the network.',
  },
  'raft.replication_read_failed': {
    level: 'error',
    meaning: 'The leader cannot read the entries that a follower needs. Check its disk.',
  },
  'raft.log_reset': {
    level: 'warn',
    meaning:
      'The replica fell behind the retention of the leader and replicates from an empty log. Wait for it to catch up.',
  },
  'raft.entries_lost': {
    level: 'error',
    meaning:
      'The replica lost acknowledged entries, and does not vote until it has them again. Keep the others running; check its disk.',
  },
  'raft.replica_fenced': {
    level: 'error',
    meaning:
      'Another broker group has superseded this one. The replica serves nothing and deletes nothing. Run `mqadmin store export-fenced`, then `make-standby`.',
  },
  'raft.succession_rejected': {
    level: 'error',
    meaning:
      'A claim to supersede this broker group was not made with its credentials, and is ignored. If the claim is genuine, stop this replica.',
  },
  'raft.split_brain': {
    level: 'error',
    meaning:
      'A name server has replicas of two group ids under this broker name. Run `mqadmin doctor`.',
  },
  'raft.replica_removed': {
    level: 'warn',
    meaning: 'The replica was removed from its broker group. Stop it, or add it again.',
  },
  'raft.witness_full': {
    level: 'error',
    meaning:
      'A data replica is missing, and the disk of the witness is full, so sends are rejected. Restart that replica, add space, or remove the replica with --force.',
  },
  'raft.leader_unreachable': {
    level: 'warn',
    meaning:
      'The name servers know a leader that this replica cannot reach. Check the network between the replicas.',
  },
  'raft.role_changed': {
    level: 'debug',
    meaning: 'The role, term or leader changed.',
  },
  'raft.message_sent': {
    level: 'debug',
    meaning: 'A vote, leadership transfer or membership message was sent.',
  },
  'raft.message_received': {
    level: 'debug',
    meaning: 'A vote, leadership transfer or membership message was received.',
  },
  'raft.membership': {
    level: 'debug',
    meaning: 'The membership configuration, when it changes.',
  },
  'raft.log_truncated': {
    level: 'debug',
    meaning: 'Uncommitted entries that conflict with the log of the leader are removed.',
  },
  'raft.replication_state': {
    level: 'debug',
    meaning: 'The replication state of a follower changed, as seen by the leader.',
  },
  'disk.full': {
    level: 'error',
    meaning:
      'The disk is full. New messages are rejected, and other writes once the reserve is used up. Free space; the replica resumes automatically.',
  },
  'disk.store_locked': {
    level: 'warn',
    meaning:
      'Another container or host may hold the store. The start waits for its lock to expire.',
  },
  'disk.corruption': {
    level: 'error',
    meaning:
      'An entry is corrupt and is not served until another replica supplies a copy. If it recurs, replace the disk.',
  },
  'disk.corruption_repaired': {
    level: 'warn',
    meaning: 'Corruption was found and repaired locally. If it recurs, replace the disk.',
  },
  'disk.repair_rejected': {
    level: 'warn',
    meaning: 'The copy of a corrupt entry failed verification too. Another replica is asked.',
  },
  'disk.repair_unavailable': {
    level: 'error',
    meaning:
      'No connected replica has an intact copy of an entry. Keep this disk, start the others, and run `mqadmin doctor`.',
  },
  'disk.entry_given_up': {
    level: 'warn',
    meaning: 'An operator has given up a corrupt entry. Its message is lost.',
  },
  'store.out_of_space': {
    level: 'warn',
    meaning: 'Consume queues, key index or metadata cannot be written. Free disk space.',
  },
  'store.dispatch_blocked': {
    level: 'warn',
    meaning:
      'Consumers get no new messages from this replica until a corrupt entry is repaired. Keep the other replicas running.',
  },
  'store.rebuilding': {
    level: 'warn',
    meaning:
      'Data derived from the log is unusable and is rebuilt. The start takes longer; no message is lost.',
  },
  'store.file_ignored': {
    level: 'warn',
    meaning:
      'A file in the store is unreadable or unexpected, and is not used. Inspect the file that the line names.',
  },
  'store.metadata_ahead': {
    level: 'warn',
    meaning:
      'The saved metadata has entries that the log lacks. A Raft replica moves it to `config/discarded` and rebuilds it. Check whether log files were removed or replaced.',
  },
  'store.queue_inconsistent': {
    level: 'warn',
    meaning:
      'The queue offsets in the log have a gap, a duplicate or an invalid batch. Check the queue for missing messages.',
  },
  'store.queue_repaired': {
    level: 'warn',
    meaning:
      'A consume queue unit was corrupt and was rebuilt from the log. If it recurs, replace the disk.',
  },
  'store.check_incomplete': {
    level: 'warn',
    meaning:
      'A consume queue cannot be verified or repaired, because the log is corrupt there. See `disk.corruption`.',
  },
  'store.messages_missing': {
    level: 'warn',
    meaning:
      'Part of a commit log in the format of RocketMQ is missing or corrupt. Its messages are not served.',
  },
  'store.tail_discarded': {
    level: 'warn',
    meaning: 'Bytes after the last message of a commit log are not served. Expected after a crash.',
  },
  'store.read_failed': {
    level: 'warn',
    meaning: 'A message cannot be read. With other replicas it is repaired; check the disk.',
  },
  'history.read_failed': {
    level: 'warn',
    meaning:
      "A topic's history cannot be read from the bucket. Its readers get an error and retry.",
  },
  'retention.held': {
    level: 'warn',
    meaning:
      'Unfinished messages keep expired segments, so the disk will fill up. Let their consumers catch up, or run the command that the text names.',
  },
  'retention.blocked': {
    level: 'warn',
    meaning:
      'Disk usage is high, but no segment can be deleted. Add space, or shorten the retention period.',
  },
  'backup.failed': {
    level: 'warn',
    meaning:
      'The continuous backup cannot advance or cannot delete garbage, and keeps trying. Clients are not affected. Correct the cause that the line names.',
  },
  'history.failed': {
    level: 'warn',
    meaning:
      'The leader cannot upload, expire or delete packs, and keeps trying. Retention keeps what is not uploaded, so the disk fills up. Correct the cause that the line names.',
  },
  'backup.gap': {
    level: 'error',
    meaning:
      'Retention deleted entries before their upload. A restore ends before them until the leader has uploaded its remaining log.',
  },
  'migration.peer_failed': {
    level: 'warn',
    meaning:
      'The migrated commit log of another replica cannot be compared or read. Check that replica.',
  },
  'migration.digest_mismatch': {
    level: 'warn',
    meaning:
      'A commit log file was corrupted in transfer and is fetched again. If it recurs, check disks and network.',
  },
  'migration.copy_failed': {
    level: 'warn',
    meaning:
      "A migrating replica cannot copy the old master's commit log. It retries, unless the line says that the migration must start over.",
  },
  'migration.reverted': {
    level: 'warn',
    meaning:
      'A live migration returned the clients to the old broker group. Remove the cause that the line names, and run mqadmin migrate again.',
  },
  'migration.old_broker_active': {
    level: 'error',
    meaning:
      'After a live migration, an old broker became a master or stored messages, which the new broker group does not have. Stop the old brokers.',
  },
  'sqs.cluster_unavailable': {
    level: 'warn',
    meaning: 'An SQS gateway cannot use the name servers or a broker group. The line says why.',
  },
  'sqs.redrive_failed': {
    level: 'warn',
    meaning:
      "A message stays in its SQS queue. Check that the dead-letter queue exists, and the receiver's `Pub` on it.",
  },
  'relay.no_leader': {
    level: 'warn',
    meaning:
      'A relay has reached no leader for 3 s, and fails requests. Check the replicas and name servers that the line names.',
  },
  'relay.untrusted': {
    level: 'warn',
    meaning:
      "Brokers see a relay's address instead of those of its clients, also for ACLs. Add it to `proxyProtocolFrom`.",
  },
  'relay.rebound': {
    level: 'warn',
    meaning:
      "A relay's broker group has another group id. That is expected only after a restore, a promotion or a rebuild.",
  },
  'relay.no_route': {
    level: 'warn',
    meaning: 'A local relay cannot give a route through itself. Remove the cause in the line.',
  },
  'relay.not_saved': {
    level: 'warn',
    meaning: 'A relay cannot write to its `--state-dir`. Check that disk.',
  },
  'relay.client_closed': {
    level: 'warn',
    meaning: 'A relay closed a connection for the reason in the line. Check that client.',
  },
  'network.listen_failed': {
    level: 'warn',
    meaning: 'An additional or temporary port cannot be opened. Stop the process that uses it.',
  },
  'network.accept_failed': {
    level: 'error',
    meaning:
      'The operating system failed to accept a connection. Check the open file limit and memory.',
  },
  'network.file_limit_low': {
    level: 'warn',
    meaning: 'The open file limit restricts the number of clients. Raise it.',
  },
  'network.connection_limit': {
    level: 'warn',
    meaning:
      'New connections are rejected. Look for a client that leaks connections, or raise the limit.',
  },
  'network.bad_frame': {
    level: 'warn',
    meaning:
      'A connection sent an invalid frame, or one that exceeds the free buffer memory, and was closed. Check the client.',
  },
  'network.slow_client': {
    level: 'warn',
    meaning: 'A client did not read its responses and was disconnected. Check the client.',
  },
  'network.slow_request': {
    level: 'warn',
    meaning:
      'A large request was rejected because it hardly advanced while other clients waited for its memory. Check the client and its network.',
  },
  'network.handshake_failed': {
    level: 'warn',
    meaning:
      'A TLS handshake or PROXY header was rejected. Check the settings of the client or load balancer.',
  },
  'network.group_address_busy': {
    level: 'warn',
    meaning:
      'Another process, usually a paused leader, holds the group address. Resume or stop it.',
  },
  'tls.reload_failed': {
    level: 'warn',
    meaning:
      'A changed certificate is invalid, and the previous one stays in use. Correct the files.',
  },
  'request.failed': {
    level: 'warn',
    meaning:
      'A request or its connection failed with an unexpected error, and the server continues. Report the line, which contains the stack trace.',
  },
  'request.too_large': {
    level: 'warn',
    meaning: 'A request exceeds the size limit. Send smaller messages, or raise `maxMessageSize`.',
  },
  'request.response_dropped': {
    level: 'warn',
    meaning:
      'A request failed, and its client would mistake the error response for success. The client times out instead.',
  },
  'request.completed': {
    level: 'debug',
    meaning: 'A request was processed.',
  },
  'access.denied': {
    level: 'warn',
    meaning:
      'Authentication or authorization failed. Correct the credentials or ACLs, or investigate the client.',
  },
  'access.files_warning': {
    level: 'warn',
    meaning: 'The RocketMQ 4 ACL files contain a questionable entry. Correct it.',
  },
  'access.reload_failed': {
    level: 'warn',
    meaning:
      'The changed RocketMQ 4 ACL files are invalid, and the previous rules stay in effect. Correct the files.',
  },
  'broker.overloaded': {
    level: 'warn',
    meaning:
      'A new connection was closed because the request queue is full. Reduce the load, or scale out.',
  },
  'broker.paused': {
    level: 'warn',
    meaning:
      'Consumers get no messages from this replica. To resume, set `pauseConsumption=false`.',
  },
  'broker.registration_failed': {
    level: 'warn',
    meaning:
      'A name server is unreachable or rejects the broker. Check `namesrvAddr` and the credentials.',
  },
  'broker.topic_creation_failed': {
    level: 'warn',
    meaning: 'A system or retry topic could not be created yet. Expected during a failover.',
  },
  'broker.reply_not_stored': {
    level: 'warn',
    meaning: 'A reply message was not stored in its topic. Expected during a failover or overload.',
  },
  'broker.deduplication_incomplete': {
    level: 'warn',
    meaning:
      'Corrupt messages are unknown to deduplication, so a retried send may be stored twice.',
  },
  'pop.quota_exceeded': {
    level: 'warn',
    meaning:
      'A consumer group has too many unacknowledged pops. Check its consumers, or raise `maxOpenPops`.',
  },
  'pop.checkpoint_lost': {
    level: 'warn',
    meaning:
      'A corrupt POP record was skipped, so its messages may not be redelivered. Reset the offsets to consume them again.',
  },
  'message.stuck': {
    level: 'error',
    meaning:
      'Background work failed on one message, which stays pending and is tried again. Run `mqadmin doctor`.',
  },
  'message.given_up': {
    level: 'warn',
    meaning: 'An operator has given up a stuck message.',
  },
  'timer.message_dropped': {
    level: 'warn',
    meaning:
      'A delayed or timer message cannot be delivered and was dropped. Check that its topic exists, unless `--dropRetries` or `PurgeQueue` was used.',
  },
  'transaction.abandoned': {
    level: 'warn',
    meaning:
      'A transaction was never committed or rolled back. Check the transaction listener of the producer.',
  },
  'transaction.rolled_back': {
    level: 'warn',
    meaning:
      'Retention deletes the half messages of open transactions. Add disk space, and check the producers.',
  },
  'metrics.export_failed': {
    level: 'warn',
    meaning:
      'The OTLP collector does not accept metrics. Check `metricsGrpcExporterTarget` and the collector.',
  },
  'namesrv.listening': {
    level: 'info',
    meaning: 'The name server accepts connections.',
  },
  'namesrv.broker_registered': {
    level: 'info',
    meaning: 'A broker registered a new address.',
  },
  'namesrv.broker_unregistered': {
    level: 'info',
    meaning: 'A broker unregistered.',
  },
  'namesrv.broker_disconnected': {
    level: 'info',
    meaning: 'The connection of a broker closed, and the broker was removed from the routes.',
  },
  'namesrv.topic_deleted': {
    level: 'info',
    meaning: 'A topic was deleted from the routes.',
  },
  'namesrv.broker_expired': {
    level: 'warn',
    meaning:
      'A broker missed its heartbeats and was removed from the routes. Check its host and the network.',
  },
  'namesrv.registration_outdated': {
    level: 'warn',
    meaning:
      'A former leader registered after its successor and was ignored. Expected during a failover.',
  },
  'namesrv.broker_superseded': {
    level: 'warn',
    meaning:
      'A group id was superseded, so its replicas are rejected from now on. Expected after a promotion.',
  },
  'namesrv.topics_ignored': {
    level: 'warn',
    meaning:
      'A registration contains topics with an invalid name or queue count. Check the topics of that broker.',
  },
  'namesrv.request_rejected': {
    level: 'warn',
    meaning: 'A request was invalid or not authorized. Check the client that the line names.',
  },
  'namesrv.save_failed': {
    level: 'warn',
    meaning: 'The list of known brokers cannot be saved. Check `kvConfigPath` and its disk.',
  },
} as const

export type EventCode = keyof typeof LOG_EVENTS
