# What the rules of deploy/helm/files/alert-rules.yml do; run by alert-rules.test.ts. A series that ends with `stale` is
# that of a target which Prometheus does not reach any more.
rule_files: [../../deploy/helm/files/alert-rules.yml]
evaluation_interval: 1m

tests:
  - name: all members of one of two groups die
    interval: 30s
    input_series:
      - series: ringledger_takes_writes{cluster="C", node_id="a", member="n0"}
        values: 1x60
      - series: ringledger_takes_writes{cluster="C", node_id="b", member="n0"}
        values: 1x20 stale
      - series: ringledger_takes_writes{cluster="C", node_id="b", member="n1"}
        values: 0x20 stale
    alert_rule_test:
      - { alertname: BrokerGroupDown, eval_time: 10m }
      - alertname: BrokerGroupDown
        eval_time: 13m
        exp_alerts:
          - exp_labels: { severity: critical, cluster: C, node_id: b }
            exp_annotations:
              summary: No replica of b reports metrics any more
              description: All are down, or Prometheus does not reach them. "mqadmin doctor" says which.
      - { alertname: NoBroker, eval_time: 25m }

  - name: a group address is down, and another one is unreachable from one replica
    interval: 30s
    input_series:
      - { series: 'ringledger_takes_writes{cluster="C", node_id="a", member="n0"}', values: 1x20 }
      - {
          series: 'ringledger_group_address_up{cluster="C", node_id="a", member="n0"}',
          values: 0x20,
        }
      - { series: 'ringledger_takes_writes{cluster="C", node_id="b", member="n0"}', values: 1x20 }
      - {
          series: 'ringledger_group_address_up{cluster="C", node_id="b", member="n0"}',
          values: 0x20,
        }
      - {
          series: 'ringledger_group_address_up{cluster="C", node_id="b", member="n1"}',
          values: 1x20,
        }
    alert_rule_test:
      - alertname: BrokerGroupAddressDown
        eval_time: 3m
        exp_alerts:
          - exp_labels: { severity: critical, cluster: C, node_id: a }
            exp_annotations:
              summary: The group address of a does not reach its leader
              description: Applications cannot send. Check its load balancer, relay, keepalived or Kubernetes Service.

  - name: each of five relays has one problem, and a sixth has none of its own
    interval: 30s
    input_series:
      - { series: 'up{job="j", instance="down"}', values: 1 0x30 }
      - { series: 'ringledger_relay_memory_bytes{job="j", instance="down"}', values: 0 stale }
      - { series: 'up{job="j", instance="no-relay"}', values: 0x30 }
      - { series: 'ringledger_takes_writes{node_id="a"}', values: 1x30 }
      - { series: 'ringledger_takes_writes{node_id="b"}', values: 0x30 }
      - { series: 'ringledger_relay_has_leader{instance="lost", broker_name="a"}', values: 0x30 }
      - { series: 'ringledger_relay_has_leader{instance="well", broker_name="b"}', values: 0x30 }
      - {
          series: 'ringledger_relay_unusable_replicas{instance="cut", broker_name="a"}',
          values: 1x30,
        }
      - { series: 'ringledger_relay_unusable_replicas{instance="well"}', values: 0x20 1x10 }
      - { series: 'ringledger_relay_has_name_server{instance="alone"}', values: 0x30 }
      - { series: 'ringledger_relay_has_name_server{instance="well"}', values: 1x30 }
      - series: 'ringledger_relay_certificate_expiry_timestamp_seconds{instance="old"}'
        values: 172800x30
      - series: 'ringledger_relay_certificate_expiry_timestamp_seconds{instance="well"}'
        values: 3000000x30
    alert_rule_test:
      - alertname: RelayDown
        eval_time: 12m
        exp_alerts:
          - exp_labels: { severity: critical, job: j, instance: down }
            exp_annotations:
              summary: The relay down reports no metrics any more
              description: Applications that have no other relay cannot send.
      - alertname: RelayWithoutLeader
        eval_time: 12m
        exp_alerts:
          - exp_labels: { severity: critical, instance: lost, broker_name: a }
            exp_annotations:
              summary: The relay lost does not reach the leader of a
              description: Its clients cannot send. Its log says why.
      - alertname: RelayCutOff
        eval_time: 12m
        exp_alerts:
          - exp_labels: { severity: warning, instance: cut, broker_name: a }
            exp_annotations:
              summary: The relay cut cannot use a replica of a
              description: Its clients cannot send while that replica leads. Check the firewall, and the replica's release.
      - alertname: RelayWithoutNameServer
        eval_time: 12m
        exp_alerts:
          - exp_labels: { severity: warning, instance: alone }
            exp_annotations:
              summary: No name server responds to the relay alone
              description: It cannot serve after a restart. Check its -n, and tls.enable if the name servers require TLS.
      - alertname: RelayCertificateExpires
        eval_time: 12m
        exp_alerts:
          - exp_labels: { severity: warning, instance: old }
            exp_annotations:
              summary: The certificate of the relay old has less than 30 days left
              description: Replace the files of its tls.server.certPath and keyPath.

  - name: a standby site is behind, a replica is fenced, and another broker group has a split brain
    interval: 30s
    input_series:
      - { series: 'ringledger_learner_behind_seconds{node_id="a", peer="n3"}', values: 45x20 }
      - { series: 'ringledger_peer_replicating{node_id="a", peer="n3"}', values: 0x20 }
      - { series: 'ringledger_standby_behind_seconds{node_id="b", member="n3"}', values: 1x20 }
      - { series: 'ringledger_fenced{node_id="a", member="n6"}', values: 1x20 }
      - { series: 'ringledger_split_brain{node_id="a", member="n0"}', values: 0x20 }
      - { series: 'ringledger_split_brain{node_id="b", member="n0"}', values: 1x20 }
    alert_rule_test:
      - { alertname: BrokerMemberNotReplicating, eval_time: 8m }
      - alertname: BrokerStandbyBehind
        eval_time: 8m
        exp_alerts:
          - exp_labels: { severity: warning, node_id: a }
            exp_annotations:
              summary: A standby site or learner of a is 45s behind
              description: A promotion could lose the messages of that time. "mqadmin doctor" says why.
      - alertname: BrokerFenced
        eval_time: 8m
        exp_alerts:
          - exp_labels: { severity: warning, node_id: a, member: n6 }
            exp_annotations:
              summary: a n6 is fenced
              description: It may have messages that its successor lacks. "mqadmin doctor" prints the next steps.
      - alertname: BrokerSplitBrain
        eval_time: 8m
        exp_alerts:
          - exp_labels: { severity: critical, node_id: b }
            exp_annotations:
              summary: "Split brain: two broker groups run as b"
              description: Clients may reach either. Stop one of the sides that "mqadmin doctor" names.

  - name: all brokers die
    interval: 30s
    input_series:
      - series: ringledger_takes_writes{cluster="C", node_id="a", member="n0"}
        values: 1x20 stale
    alert_rule_test:
      - { alertname: NoBroker, eval_time: 10m }
      - alertname: NoBroker
        eval_time: 17m
        exp_alerts:
          - exp_labels: { severity: critical }
            exp_annotations:
              summary: Prometheus gets no metrics from any broker
              description: All are down, or its scrape_configs do not name them.

  - name: a group without a majority
    interval: 30s
    input_series:
      - series: ringledger_takes_writes{cluster="C", node_id="a", member="n0"}
        values: 1x20 stale
      - series: ringledger_takes_writes{cluster="C", node_id="a", member="n1"}
        values: 0x60
    alert_rule_test:
      - { alertname: BrokerTakesNoWrites, eval_time: 10m }
      - { alertname: BrokerGroupDown, eval_time: 20m }
      - alertname: BrokerTakesNoWrites
        eval_time: 13m
        exp_alerts:
          - exp_labels: { severity: critical, cluster: C, node_id: a }
            exp_annotations:
              summary: No replica of a accepts writes
              description: Producers get errors. "mqadmin doctor" says why.

  - name: the first dead letters of one group, more of another, and old ones
    interval: 30s
    input_series:
      - series: rocketmq_send_to_dlq_messages_total{cluster="C", consumer_group="first", member="n0"}
        values: _x40 1x60
      - series: rocketmq_send_to_dlq_messages_total{cluster="C", consumer_group="more", member="n0"}
        values: 5x39 7x60
      - series: rocketmq_send_to_dlq_messages_total{cluster="C", consumer_group="old", member="n0"}
        values: 5x100
    alert_rule_test:
      - { alertname: DeadLetters, eval_time: 19m }
      - alertname: DeadLetters
        eval_time: 22m
        exp_alerts:
          - exp_labels: { severity: warning, cluster: C, consumer_group: first }
            exp_annotations:
              summary: first has new dead letters
              description: They are in the topic %DLQ%first.
          - exp_labels: { severity: warning, cluster: C, consumer_group: more }
            exp_annotations:
              summary: more has new dead letters
              description: They are in the topic %DLQ%more.
      - { alertname: DeadLetters, eval_time: 45m }

  - name: damage that was found as the broker started
    interval: 5m
    input_series:
      - series: ringledger_damage_found_total{node_id="a", member="n0"}
        values: _x10 2x320
      - series: ringledger_damage_found_total{node_id="a", member="n1"}
        values: 0x330
    alert_rule_test:
      - alertname: BrokerDamageFound
        eval_time: 2h
        exp_alerts:
          - exp_labels: { severity: warning, node_id: a, member: n0 }
            exp_annotations:
              summary: Corruption was found on the disk of a n0
      - { alertname: BrokerDamageFound, eval_time: 26h }

  - name: subscriptions that differ permanently, and during a deployment
    interval: 1m
    input_series:
      - series: ringledger_mixed_subscriptions{cluster="C", consumer_group="g", topic="T", subscription="TAG paid", clients="a,b"}
        values: 2x30
      - series: ringledger_mixed_subscriptions{cluster="C", consumer_group="g", topic="T", subscription="NONE", clients="c"}
        values: 1x30
      - series: ringledger_mixed_subscriptions{cluster="C", consumer_group="deployed", topic="T", subscription="NONE", clients="d"}
        values: _x5 1x12 stale
    alert_rule_test:
      - { alertname: MixedSubscriptions, eval_time: 14m }
      - alertname: MixedSubscriptions
        eval_time: 21m
        exp_alerts:
          - exp_labels: { severity: warning, cluster: C, consumer_group: g, topic: T }
            exp_annotations:
              summary: Consumers of g have different subscriptions to T, which can stall its queues
              description: "NONE: c. TAG paid: a,b. Give each application its own consumer group."

  - name: transactions that are open, abandoned, and then resumed
    interval: 1m
    input_series:
      - series: ringledger_pending_messages{cluster="C", node_id="a", member="n0", topic="T", kind="half"}
        values: 10x7 stale
      - series: ringledger_pending_messages{cluster="C", node_id="a", member="n0", topic="T", kind="abandoned"}
        values: _x8 10x5 stale
    alert_rule_test:
      - { alertname: AbandonedTransactions, eval_time: 5m }
      - alertname: AbandonedTransactions
        eval_time: 10m
        exp_alerts:
          - exp_labels: { severity: warning, cluster: C, topic: T }
            exp_annotations:
              summary: 10 transactions of T were abandoned without an outcome
              description: mqadmin doctor prints the remedy.
      - { alertname: AbandonedTransactions, eval_time: 16m }

  - name: a key that stays blocked, fills its window, and is unblocked
    interval: 1m
    input_series:
      - series: ringledger_blocked_key_age_seconds{cluster="C", node_id="a", consumer_group="g", topic="T"}
        values: 0+60x10 0x5
      - series: ringledger_key_windows_full{cluster="C", node_id="a", consumer_group="g", topic="T"}
        values: 0x5 1x4 0x5
    alert_rule_test:
      - { alertname: KeyBlocked, eval_time: 4m }
      - { alertname: KeyWindowFull, eval_time: 7m }
      - alertname: KeyBlocked
        eval_time: 6m
        exp_alerts:
          - exp_labels: { severity: warning, cluster: C, consumer_group: g, topic: T }
            exp_annotations:
              summary: One message has blocked a key of T in g for over 5 min
              description: mqadmin doctor prints the remedy.
      - alertname: KeyWindowFull
        eval_time: 9m
        exp_alerts:
          - exp_labels: { severity: warning, cluster: C, consumer_group: g, topic: T }
            exp_annotations:
              summary: A hot key of T holds up other keys in g
              description: mqadmin doctor prints the remedy.
      - { alertname: KeyBlocked, eval_time: 12m }
      - { alertname: KeyWindowFull, eval_time: 12m }

  - name: stranded messages that expire, and a failover afterwards
    interval: 1m
    input_series:
      - series: ringledger_consumer_stranded_messages{cluster="C", node_id="a", member="n0", consumer_group="g", topic="T", reason="QUEUE_NOT_READABLE"}
        values: 30x39 stale
      - series: ringledger_consumer_retention_left_seconds{cluster="C", node_id="a", member="n0", consumer_group="g", topic="T"}
        values: 2400-60x39 stale
      - series: ringledger_consumer_retention_seconds{cluster="C", node_id="a", member="n0", consumer_group="g", topic="T"}
        values: 2400x39 stale
      - series: ringledger_consumer_expired_messages{cluster="C", node_id="a", member="n0", consumer_group="g", topic="T"}
        values: _x40 30x39 stale
      - series: ringledger_consumer_expired_messages{cluster="C", node_id="a", member="n1", consumer_group="g", topic="T"}
        values: _x82 30x38 35x9
    alert_rule_test:
      - { alertname: StrandedMessages, eval_time: 9m }
      - alertname: StrandedMessages
        eval_time: 11m
        exp_alerts:
          - exp_labels:
              {
                severity: warning,
                cluster: C,
                consumer_group: g,
                topic: T,
                reason: QUEUE_NOT_READABLE,
              }
            exp_annotations:
              summary: "g cannot receive up to 30 messages of T: QUEUE_NOT_READABLE"
              description: mqadmin doctor prints the remedy.
      - { alertname: MessagesExpireSoon, eval_time: 30m }
      - alertname: MessagesExpireSoon
        eval_time: 35m
        exp_alerts:
          - exp_labels: { severity: warning, cluster: C, consumer_group: g, topic: T }
            exp_annotations:
              summary: Unconsumed messages of g in T may expire in 5m 0s
      - alertname: MessagesExpired
        eval_time: 41m
        exp_alerts:
          - exp_labels: { severity: critical, cluster: C, node_id: a, consumer_group: g, topic: T }
            exp_annotations:
              summary: Up to 30 messages of T expired before g consumed them
      - { alertname: MessagesExpired, eval_time: 85m }
      - { alertname: MessagesExpired, eval_time: 111m }
      - alertname: MessagesExpired
        eval_time: 125m
        exp_alerts:
          - exp_labels: { severity: critical, cluster: C, node_id: a, consumer_group: g, topic: T }
            exp_annotations:
              summary: Up to 5 messages of T expired before g consumed them

  - name: a forgotten consumer group and open transactions keep the log
    interval: 1m
    input_series:
      - series: ringledger_retention_kept_bytes{cluster="C", node_id="a", member="n0", kind="consumerGroup", consumer_group="g", topic="T", command="mqadmin deleteSubGroup -c C -g g -r true"}
        values: _x5 1073741824x20 stale
      - series: ringledger_retention_disk_full_seconds{cluster="C", node_id="a", member="n0"}
        values: _x5 172800x10 3600x9 stale
      - series: ringledger_retention_kept_bytes{cluster="C", node_id="b", member="n0", kind="openTransactions", topic="H"}
        values: _x30 1048576x5
    alert_rule_test:
      - { alertname: LogKept, eval_time: 4m }
      - alertname: LogKept
        eval_time: 5m
        exp_alerts:
          - exp_labels:
              {
                severity: warning,
                cluster: C,
                node_id: a,
                kind: consumerGroup,
                consumer_group: g,
                topic: T,
              }
            exp_annotations:
              summary: a keeps 1GiB of expired log for unfinished messages of T in g
              description: >-
                The disk is full in 2d 0h 0m 0s, and then sends to all topics are rejected. Let the applications finish the messages.
                To give them up, and release the log: mqadmin deleteSubGroup -c C -g g -r true
      - { alertname: LogKeptFillsDisk, eval_time: 10m }
      - alertname: LogKeptFillsDisk
        eval_time: 20m
        exp_alerts:
          - exp_labels: { severity: critical, cluster: C, node_id: a }
            exp_annotations:
              summary: Unfinished messages fill the disks of a in 1h 0m 0s
              description: Sends to all topics are then rejected. The alert LogKept and "mqadmin doctor" name the command that releases the log.
      - { alertname: LogKept, eval_time: 28m }
      - alertname: LogKept
        eval_time: 31m
        exp_alerts:
          - exp_labels:
              { severity: warning, cluster: C, node_id: b, kind: openTransactions, topic: H }
            exp_annotations:
              summary: b keeps 1MiB of expired log for unfinished messages of H
              description: Let the applications finish the messages.

  - name: lag that only a follower reports
    interval: 1m
    input_series:
      - series: rocketmq_consumer_lag_latency_milliseconds{cluster="C", node_id="a", member="n1", consumer_group="g", topic="T", is_system="false"}
        values: 900000x30
      - series: ringledger_takes_writes{cluster="C", node_id="a", member="n0"}
        values: 1x30
      - series: ringledger_takes_writes{cluster="C", node_id="a", member="n1"}
        values: 0x30
    alert_rule_test:
      - { alertname: ConsumerLag, eval_time: 15m }

  - name: a group that is behind
    interval: 1m
    input_series:
      - series: rocketmq_consumer_lag_latency_milliseconds{cluster="C", consumer_group="g", topic="T", is_system="false"}
        values: 900000x30
    alert_rule_test:
      - alertname: ConsumerLag
        eval_time: 15m
        exp_alerts:
          - exp_labels: { severity: warning, cluster: C, consumer_group: g, topic: T }
            exp_annotations:
              summary: g is 15m 0s behind on T

  - name: the backup of a is current, that of b fails, and the leader of c reports none
    interval: 1m
    input_series:
      - { series: 'ringledger_backup_uploaded_bytes_total{cluster="C", node_id="a"}', values: 0x10 }
      - { series: 'ringledger_backup_age_seconds{cluster="C", node_id="a"}', values: 0x10 }
      - { series: 'ringledger_backup_failing{cluster="C", node_id="a"}', values: 0x10 }
      - { series: 'ringledger_backup_uploaded_bytes_total{cluster="C", node_id="b"}', values: 0x10 }
      - { series: 'ringledger_backup_age_seconds{cluster="C", node_id="b"}', values: 0+60x10 }
      - { series: 'ringledger_backup_failing{cluster="C", node_id="b"}', values: 1x10 }
      - { series: 'ringledger_backup_uploaded_bytes_total{cluster="C", node_id="c"}', values: 0x10 }
    alert_rule_test:
      - alertname: BrokerBackupBehind
        eval_time: 8m
        exp_alerts:
          - exp_labels: { severity: critical, cluster: C, node_id: b }
            exp_annotations:
              summary: The continuous backup of b is outdated or cannot be restored
              description: '"mqadmin doctor" says why.'
          - exp_labels: { severity: critical, cluster: C, node_id: c }
            exp_annotations:
              summary: The continuous backup of c is outdated or cannot be restored
              description: '"mqadmin doctor" says why.'
      - alertname: BrokerBackupFailing
        eval_time: 8m
        exp_alerts:
          - exp_labels: { severity: warning, cluster: C, node_id: b }
            exp_annotations:
              summary: The continuous backup of b reports an error
              description: '"mqadmin doctor" says why.'

  - name: a has short waits and one failed read of history, and the bucket of b is down
    interval: 1m
    input_series:
      - { series: 'ringledger_history_failing{cluster="C", node_id="a"}', values: 0x9 1 0x4 }
      - {
          series: 'ringledger_history_retention_wait_seconds{cluster="C", node_id="a"}',
          values: 8x15,
        }
      - {
          series: 'ringledger_history_failed_reads_total{cluster="C", node_id="a", member="n0"}',
          values: 0x6 1x8,
        }
      - { series: 'ringledger_history_failing{cluster="C", node_id="b"}', values: 1x15 }
      - {
          series: 'ringledger_history_retention_wait_seconds{cluster="C", node_id="b"}',
          values: 0+60x15,
        }
      - {
          series: 'ringledger_history_failed_reads_total{cluster="C", node_id="b", member="n0"}',
          values: 0+9x15,
        }
    alert_rule_test:
      - alertname: BrokerHistoryFailing
        eval_time: 12m
        exp_alerts:
          - exp_labels: { severity: warning, cluster: C, node_id: b }
            exp_annotations:
              summary: b cannot upload, expire or delete history
              description: '"mqadmin doctor" says why.'
      - alertname: BrokerHistoryBlocksRetention
        eval_time: 12m
        exp_alerts:
          - exp_labels: { severity: critical, cluster: C, node_id: b }
            exp_annotations:
              summary: Retention on b has waited 12m 0s for an upload of history
              description: 'Sends are rejected once the disks are full. "mqadmin doctor" says why.'
      - alertname: BrokerHistoryUnreadable
        eval_time: 12m
        exp_alerts:
          - exp_labels: { severity: warning, cluster: C, node_id: b, member: n0 }
            exp_annotations:
              summary: b n0 cannot read history
              description: '"mqadmin doctor" says why.'

  - name: a data replica beside a witness is down
    interval: 1m
    input_series:
      - { series: 'ringledger_data_copies{node_id="a"}', values: 2x5 1x30 }
      - { series: 'ringledger_witness_free_bytes{node_id="a", peer="n2"}', values: 1000x35 }
      - {
          series: 'ringledger_witness_full_seconds{node_id="a", peer="n2"}',
          values: _x5 20000x10 9000x20,
        }
    alert_rule_test:
      - { alertname: BrokerOneCopy, eval_time: 5m }
      - { alertname: BrokerWitnessDiskFilling, eval_time: 14m }
      - alertname: BrokerOneCopy
        eval_time: 14m
        exp_alerts:
          - exp_labels: { severity: critical, node_id: a }
            exp_annotations:
              summary: Older messages of a have one copy
              description: The witness has only the newest. Restart or replace the missing data replica.
      - alertname: BrokerWitnessDiskFilling
        eval_time: 25m
        exp_alerts:
          - exp_labels: { severity: critical, node_id: a, peer: n2 }
            exp_annotations:
              summary: The disk of the witness n2 of a is full within 4 hours
              description: Sends are then rejected. "mqadmin doctor" shows the time left.

  - name: one replica is degraded repeatedly, one briefly, and one has a full disk
    interval: 30s
    input_series:
      - series: ringledger_degraded{node_id="a", member="n0", cause="slow_disk"}
        values: 1 1 0 1 1 1 0 1 0x10
      - series: ringledger_degraded{node_id="a", member="n1", cause="stuck_thread"}
        values: 0 0 1 0x15
      - series: ringledger_degraded{node_id="a", member="n2", cause="disk_full"}
        values: 1x18
    alert_rule_test:
      - { alertname: BrokerDegraded, eval_time: 1m }
      - { alertname: BrokerDegraded, eval_time: 7m }
      - alertname: BrokerDegraded
        eval_time: 3m
        exp_alerts:
          - exp_labels: { node_id: a, severity: warning, member: n0, cause: slow_disk }
            exp_annotations:
              summary: "a n0 is degraded: slow_disk"
              description: Restart no other replica. "mqadmin doctor" prints the remedy.

  - name: a write never ends, and another replica's writes are only slow
    interval: 30s
    input_series:
      - series: ringledger_pending_write_seconds{node_id="a", member="n0"}
        values: 0+30x10
      - series: ringledger_pending_write_seconds{node_id="a", member="n1"}
        values: 2x10
    alert_rule_test:
      - { alertname: BrokerDiskHung, eval_time: 0m }
      - alertname: BrokerDiskHung
        eval_time: 1m
        exp_alerts:
          - exp_labels: { node_id: a, severity: critical, member: n0 }
            exp_annotations:
              summary: "A write of a n0 has been pending for 1m 0s"
              description: This replica stores nothing. Check its disk, and restart no other replica.

  - name: one follower does not replicate, one is down, and one catches up
    interval: 30s
    input_series:
      - series: ringledger_peer_replicating{node_id="a", peer="n1"}
        values: 0x20
      - series: ringledger_peer_connected{node_id="a", peer="n1"}
        values: 1x20
      - series: ringledger_peer_replicating{node_id="a", peer="n2"}
        values: 0x20
      - series: ringledger_peer_connected{node_id="a", peer="n2"}
        values: 0x20
      - series: ringledger_peer_replicating{node_id="a", peer="n3"}
        values: 0x6 1x13
      - series: ringledger_peer_connected{node_id="a", peer="n3"}
        values: 1x20
    alert_rule_test:
      - { alertname: BrokerMemberNotReplicating, eval_time: 4m }
      - alertname: BrokerMemberNotReplicating
        eval_time: 6m
        exp_alerts:
          - exp_labels: { node_id: a, severity: warning, peer: n1 }
            exp_annotations:
              summary: "n1 of a is connected, but does not keep up with the log"
              description: Restart no other replica. "mqadmin doctor" says why.

  - name: one limit stays nearly reached, and another one only briefly
    interval: 30s
    input_series:
      - { series: 'ringledger_limit_used{cluster="C", node_id="a", limit="topics"}', values: 40x20 }
      - {
          series: 'ringledger_limit_capacity{cluster="C", node_id="a", limit="topics"}',
          values: 50x20,
        }
      - {
          series: 'ringledger_limit_used{cluster="C", node_id="a", limit="longPolls"}',
          values: 50x4 39x15,
        }
      - {
          series: 'ringledger_limit_capacity{cluster="C", node_id="a", limit="longPolls"}',
          values: 50x20,
        }
    alert_rule_test:
      - alertname: LimitNearlyReached
        eval_time: 6m
        exp_alerts:
          - exp_labels: { severity: warning, cluster: C, node_id: a, limit: topics }
            exp_annotations:
              summary: a uses 80% of its limit topics
              description: mqadmin doctor prints the remedy.
