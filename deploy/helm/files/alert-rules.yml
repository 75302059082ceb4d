# Prometheus alerting rules for RingLedger. Page on severity critical; warnings can wait.
groups:
  - name: ringledger
    rules:
      - alert: BrokerTakesNoWrites
        expr: sum by (cluster, node_id) (ringledger_takes_writes) == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "No replica of {{ $labels.node_id }} accepts writes"
          description: 'Producers get errors. "mqadmin doctor" says why.'
      # When all replicas are down, no series is left to compare with 0. This alert fires for a day.
      - alert: BrokerGroupDown
        expr: >-
          group by (cluster, node_id) (last_over_time(ringledger_takes_writes[1d]))
          unless group by (cluster, node_id) (ringledger_takes_writes)
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "No replica of {{ $labels.node_id }} reports metrics any more"
          description: 'All are down, or Prometheus does not reach them. "mqadmin doctor" says which.'
      - alert: NoBroker
        expr: absent(ringledger_takes_writes)
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "Prometheus gets no metrics from any broker"
          description: "All are down, or its scrape_configs do not name them."
      # One replica that reaches the address is enough: some load balancers exclude their own backend.
      - alert: BrokerGroupAddressDown
        expr: >-
          max by (cluster, node_id) (ringledger_group_address_up unless ringledger_standby_behind_seconds) == 0
          and sum by (cluster, node_id) (ringledger_takes_writes) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "The group address of {{ $labels.node_id }} does not reach its leader"
          description: "Applications cannot send. Check its load balancer, relay, keepalived or Kubernetes Service."
      # A relay that was removed from the targets has no series "up".
      - alert: RelayDown
        expr: up == 0 and on (job, instance) last_over_time(ringledger_relay_memory_bytes[1d])
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "The relay {{ $labels.instance }} reports no metrics any more"
          description: "Applications that have no other relay cannot send."
      # BrokerTakesNoWrites covers a broker group without a leader.
      - alert: RelayWithoutLeader
        expr: >-
          ringledger_relay_has_leader == 0 unless on (broker_name)
          label_replace(sum by (node_id) (ringledger_takes_writes) == 0, "broker_name", "$1", "node_id", "(.*)")
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "The relay {{ $labels.instance }} does not reach the leader of {{ $labels.broker_name }}"
          description: "Its clients cannot send. Its log says why."
      # Name servers stop listing a replica that is down within 2 minutes.
      - alert: RelayCutOff
        expr: ringledger_relay_unusable_replicas > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The relay {{ $labels.instance }} cannot use a replica of {{ $labels.broker_name }}"
          description: "Its clients cannot send while that replica leads. Check the firewall, and the replica's release."
      - alert: RelayWithoutNameServer
        expr: ringledger_relay_has_name_server == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "No name server responds to the relay {{ $labels.instance }}"
          description: "It cannot serve after a restart. Check its -n, and tls.enable if the name servers require TLS."
      - alert: RelayCertificateExpires
        expr: min by (instance) (ringledger_relay_certificate_expiry_timestamp_seconds) - time() < 30 * 86400
        labels: { severity: warning }
        annotations:
          summary: "The certificate of the relay {{ $labels.instance }} has less than 30 days left"
          description: "Replace the files of its tls.server.certPath and keyPath."
      - alert: BrokerSplitBrain
        expr: max by (cluster, node_id) (ringledger_split_brain) == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "Split brain: two broker groups run as {{ $labels.node_id }}"
          description: 'Clients may reach either. Stop one of the sides that "mqadmin doctor" names.'
      - alert: BrokerFenced
        expr: ringledger_fenced == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.node_id }} {{ $labels.member }} is fenced"
          description: 'It may have messages that its successor lacks. "mqadmin doctor" prints the next steps.'
      # Each site reports the lag, because Prometheus may reach only one of them.
      - alert: BrokerStandbyBehind
        expr: >-
          max by (cluster, node_id) (ringledger_standby_behind_seconds or ringledger_learner_behind_seconds) > 30
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "A standby site or learner of {{ $labels.node_id }} is {{ $value | humanizeDuration }} behind"
          description: 'A promotion could lose the messages of that time. "mqadmin doctor" says why.'
      - alert: BrokerMemberDown
        expr: ringledger_peer_connected == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.peer }} of {{ $labels.node_id }} is not connected"
          description: "With three replicas, the next failure stops writes."
      # BrokerMemberDown covers a replica that is not connected, and BrokerStandbyBehind a learner.
      - alert: BrokerMemberNotReplicating
        expr: ringledger_peer_replicating == 0 unless ringledger_peer_connected == 0 unless ringledger_learner_behind_seconds
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.peer }} of {{ $labels.node_id }} is connected, but does not keep up with the log"
          description: 'Restart no other replica. "mqadmin doctor" says why.'
      # A disk near the limit recovers briefly between its stalls. BrokerDiskFull covers a full one.
      - alert: BrokerDegraded
        expr: max_over_time(ringledger_degraded{cause!="disk_full"}[1m]) == 1
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.node_id }} {{ $labels.member }} is degraded: {{ $labels.cause }}"
          description: 'Restart no other replica. "mqadmin doctor" prints the remedy.'
      # A write that never ends is in no histogram, so BrokerSlowDisk misses it.
      - alert: BrokerDiskHung
        expr: ringledger_pending_write_seconds > 30
        labels: { severity: critical }
        annotations:
          summary: "A write of {{ $labels.node_id }} {{ $labels.member }} has been pending for {{ $value | humanizeDuration }}"
          description: "This replica stores nothing. Check its disk, and restart no other replica."
      - alert: BrokerMemberBehind
        expr: ringledger_peer_behind_bytes > 256 * 1024 * 1024
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.peer }} of {{ $labels.node_id }} is {{ $value | humanize1024 }}B behind"
      - alert: BrokerOneCopy
        expr: ringledger_data_copies < 2
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "Older messages of {{ $labels.node_id }} have one copy"
          description: "The witness has only the newest. Restart or replace the missing data replica."
      - alert: BrokerWitnessDiskFilling
        expr: ringledger_witness_full_seconds < 4 * 3600 or ringledger_witness_free_bytes == 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "The disk of the witness {{ $labels.peer }} of {{ $labels.node_id }} is full within 4 hours"
          description: 'Sends are then rejected. "mqadmin doctor" shows the time left.'
      - alert: BrokerDiskFull
        expr: ringledger_disk_full == 1
        labels: { severity: critical }
        annotations:
          summary: "The disk of {{ $labels.node_id }} {{ $labels.member }} is full"
          description: 'This replica rejects sends until space is freed. "mqadmin doctor" says what fills it.'
      # The command changes when consumers start or stop, which must not start a new alert.
      - alert: LogKept
        expr: max by (cluster, node_id, kind, consumer_group, topic) (ringledger_retention_kept_bytes)
        labels: { severity: warning }
        annotations:
          summary: >-
            {{ $labels.node_id }} keeps {{ $value | humanize1024 }}B of expired log for unfinished messages of
            {{ $labels.topic }}{{ with $labels.consumer_group }} in {{ . }}{{ end }}
          description: >-
            {{ $place := printf "cluster=%q,node_id=%q" $labels.cluster $labels.node_id -}}
            {{ with printf "ringledger_retention_disk_full_seconds{%s}" $place | query -}}
            The disk is full in {{ . | first | value | humanizeDuration }}, and then sends to all topics are rejected.
            {{ end }}Let the applications finish the messages.
            {{- with printf "ringledger_retention_kept_bytes{%s,kind=%q,consumer_group=%q,topic=%q,command!=''}" $place $labels.kind $labels.consumer_group $labels.topic | query }}
            To give them up, and release the log: {{ . | first | label "command" }}{{ end }}
      - alert: LogKeptFillsDisk
        expr: min by (cluster, node_id) (ringledger_retention_disk_full_seconds) < 24 * 3600
        labels: { severity: critical }
        annotations:
          summary: "Unfinished messages fill the disks of {{ $labels.node_id }} in {{ $value | humanizeDuration }}"
          description: 'Sends to all topics are then rejected. The alert LogKept and "mqadmin doctor" name the command that releases the log.'
      - alert: BrokerDiskAlmostFull
        expr: ringledger_disk_used_ratio > 0.85
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "Disk of {{ $labels.node_id }} {{ $labels.member }}: {{ $value | humanizePercentage }} in use"
      # Every replica with a bucket counts uploads, but only a leader with a usable backup has an age.
      - alert: BrokerBackupBehind
        expr: >-
          group by (cluster, node_id) (ringledger_backup_uploaded_bytes_total)
          unless min by (cluster, node_id) (ringledger_backup_age_seconds) < 120
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "The continuous backup of {{ $labels.node_id }} is outdated or cannot be restored"
          description: '"mqadmin doctor" says why.'
      - alert: BrokerBackupFailing
        expr: max by (cluster, node_id) (ringledger_backup_failing) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The continuous backup of {{ $labels.node_id }} reports an error"
          description: '"mqadmin doctor" says why.'
      - alert: BrokerHistoryFailing
        expr: max by (cluster, node_id) (ringledger_history_failing) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.node_id }} cannot upload, expire or delete history"
          description: '"mqadmin doctor" says why.'
      - alert: BrokerHistoryBlocksRetention
        expr: max by (cluster, node_id) (ringledger_history_retention_wait_seconds) > 600
        labels: { severity: critical }
        annotations:
          summary: "Retention on {{ $labels.node_id }} has waited {{ $value | humanizeDuration }} for an upload of history"
          description: 'Sends are rejected once the disks are full. "mqadmin doctor" says why.'
      - alert: BrokerHistoryUnreadable
        expr: increase(ringledger_history_failed_reads_total[3m]) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.node_id }} {{ $labels.member }} cannot read history"
          description: '"mqadmin doctor" says why.'
      - alert: BrokerDamage
        expr: ringledger_damaged_entries > 0
        for: 10m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.node_id }} {{ $labels.member }} has corrupt entries that are not repaired"
          description: "Check that the other replicas are reachable, and check the disk of this one."
      - alert: BrokerMessagesStuck
        expr: ringledger_stuck_messages > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.node_id }} keeps failing to retry, deliver or check back some messages"
          description: '"mqadmin doctor" names them.'
      - alert: BrokerDamageFound
        # increase() is 0 for a series that starts above 0, when corruption is found at the start.
        expr: >-
          increase(ringledger_damage_found_total[1d]) > 0
          or (ringledger_damage_found_total unless ringledger_damage_found_total offset 1d) > 0
        labels: { severity: warning }
        annotations:
          summary: "Corruption was found on the disk of {{ $labels.node_id }} {{ $labels.member }}"
      - alert: BrokerElections
        expr: sum by (cluster, node_id) (increase(ringledger_elections_total[15m])) > 5
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.node_id }} has frequent leader elections"
          description: "Slow disks, CPU saturation or an unstable network; electionTimeoutMs may be too low."
      - alert: BrokerSlowDisk
        expr: >-
          histogram_quantile(0.99,
          sum by (cluster, node_id, member, le) (rate(ringledger_durable_write_seconds_bucket[5m]))) > 0.5
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "Writes of {{ $labels.node_id }} {{ $labels.member }} take {{ $value | humanizeDuration }}"
      - alert: BrokerSlowSends
        expr: >-
          histogram_quantile(0.99,
          sum by (cluster, node_id, le) (rate(ringledger_send_seconds_bucket[5m]))) > 1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "Producers of {{ $labels.node_id }} wait {{ $value | humanizeDuration }} for a response"
          description: "Check disk sync latency, replication lag and CPU usage."
      - alert: BrokerRefusesSends
        expr: sum by (cluster, node_id) (rate(ringledger_refused_sends_total{reason="busy"}[5m])) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.node_id }} rejects sends because it is overloaded"
      - alert: ConsumerLag
        # A follower that is cut off also reports lag, which may be stale. The leader decides.
        expr: >-
          max by (cluster, consumer_group, topic)
          (rocketmq_consumer_lag_latency_milliseconds{is_system="false"}
          unless on (cluster, node_id, member)
          (ringledger_takes_writes == 0 and on (cluster, node_id) ringledger_takes_writes == 1)) / 1000 > 600
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.consumer_group }} is {{ $value | humanizeDuration }} behind on {{ $labels.topic }}"
      - alert: MixedSubscriptions
        # Subscriptions also differ during a rolling deployment.
        expr: count by (cluster, consumer_group, topic) (ringledger_mixed_subscriptions)
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "Consumers of {{ $labels.consumer_group }} have different subscriptions to {{ $labels.topic }}, which can stall its queues"
          description: >-
            {{ range printf "max by (subscription, clients) (ringledger_mixed_subscriptions{cluster=%q, consumer_group=%q, topic=%q})"
            $labels.cluster $labels.consumer_group $labels.topic | query | sortByLabel "subscription"
            }}{{ .Labels.subscription }}: {{ .Labels.clients }}. {{ end }}Give each application its own consumer group.
      - alert: LimitNearlyReached
        expr: max by (cluster, node_id, limit) (ringledger_limit_used / ringledger_limit_capacity) >= 0.8
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.node_id }} uses {{ $value | humanizePercentage }} of its limit {{ $labels.limit }}"
          description: mqadmin doctor prints the remedy.
      - alert: StrandedMessages
        expr: sum by (cluster, consumer_group, topic, reason) (ringledger_consumer_stranded_messages) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.consumer_group }} cannot receive up to {{ $value }} messages of {{ $labels.topic }}: {{ $labels.reason }}"
          description: mqadmin doctor prints the remedy.
      - alert: KeyBlocked
        expr: max by (cluster, consumer_group, topic) (ringledger_blocked_key_age_seconds) > 300
        labels: { severity: warning }
        annotations:
          summary: "One message has blocked a key of {{ $labels.topic }} in {{ $labels.consumer_group }} for over 5 min"
          description: mqadmin doctor prints the remedy.
      - alert: KeyWindowFull
        expr: sum by (cluster, consumer_group, topic) (ringledger_key_windows_full) > 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "A hot key of {{ $labels.topic }} holds up other keys in {{ $labels.consumer_group }}"
          description: mqadmin doctor prints the remedy.
      - alert: AbandonedTransactions
        expr: sum by (cluster, topic) (ringledger_pending_messages{kind="abandoned"}) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} transactions of {{ $labels.topic }} were abandoned without an outcome"
          description: mqadmin doctor prints the remedy.
      # Only where a setting or a topic's retention.time deletes unconsumed messages.
      - alert: MessagesExpireSoon
        expr: >-
          min by (cluster, consumer_group, topic)
          (ringledger_consumer_retention_left_seconds < ringledger_consumer_retention_seconds / 4)
        labels: { severity: warning }
        annotations:
          summary: "Unconsumed messages of {{ $labels.consumer_group }} in {{ $labels.topic }} may expire in {{ $value | humanizeDuration }}"
      - alert: MessagesExpired
        # The total moves to another replica in a failover, and the first loss starts a series.
        expr: >-
          max by (cluster, node_id, consumer_group, topic) (ringledger_consumer_expired_messages)
          - (max by (cluster, node_id, consumer_group, topic) (max_over_time(ringledger_consumer_expired_messages[1h] offset 30m))
          or 0 * max by (cluster, node_id, consumer_group, topic) (ringledger_consumer_expired_messages)) > 0
        labels: { severity: critical }
        annotations:
          summary: "Up to {{ $value }} messages of {{ $labels.topic }} expired before {{ $labels.consumer_group }} consumed them"
      - alert: DeadLetters
        # The first dead letters of a consumer group start a series, whose increase() is 0.
        expr: >-
          sum by (cluster, consumer_group) (
          increase(rocketmq_send_to_dlq_messages_total[10m]) > 0
          or (rocketmq_send_to_dlq_messages_total unless rocketmq_send_to_dlq_messages_total offset 10m)) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.consumer_group }} has new dead letters"
          description: "They are in the topic %DLQ%{{ $labels.consumer_group }}."
