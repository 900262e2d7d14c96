# SPDX-License-Identifier: Apache-2.0
# Prometheus alert rules for OrbitMQ. They expect scrape jobs whose names begin with "orbitmq", and a
# scrape_interval of at most 15 seconds.
# The annotation `runbook` is a path in OrbitMQ's documentation.
groups:
  - name: orbitmq-availability
    interval: 15s
    rules:
      - alert: OrbitMQServerDown
        expr: up{job=~"orbitmq.*"} == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The server {{ $labels.instance }} does not respond."
          runbook: docs/reference/alerts.md#orbitmqserverdown

      # NameServers list a master under id 0. Controllers also know a group that has no registered broker.
      - alert: OrbitMQNoMaster
        expr: >
          (count by (cluster, broker_name) (rocketmq_namesrv_broker_registered)
           unless count by (cluster, broker_name) (rocketmq_namesrv_broker_registered{broker_id="0"}))
          or max by (cluster, broker_name) (rocketmq_controller_master_alive) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The replica group {{ $labels.broker_name }} has no master and accepts no messages."
          runbook: docs/reference/alerts.md#orbitmqnomaster

      # The errors of a single failover leave the range before the alert is due.
      - alert: OrbitMQSendsFailing
        expr: >
          sum by (cluster, node_id) (rate(rocketmq_broker_send_failures_total[1m]))
          > 0.1 * sum by (cluster, node_id) (rate(rocketmq_broker_put_latency_microseconds_count[1m]))
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Sends at {{ $labels.node_id }} are failing: {{ $value | printf \"%.2f\" }} per second."
          runbook: docs/reference/alerts.md#orbitmqsendsfailing

      # Only masters report these. The range bridges an election, and max() ignores a deposed master.
      - alert: OrbitMQTooFewInSyncReplicas
        expr: >
          max by (cluster, node_id) (
            last_over_time(rocketmq_ha_in_sync_replicas[30s])
            - last_over_time(rocketmq_ha_required_replicas[30s])) < 0
        for: 45s
        labels: {severity: critical}
        annotations:
          summary: "The replica group {{ $labels.node_id }} has fewer in-sync replicas than sends need."
          runbook: docs/reference/alerts.md#orbitmqtoofewinsyncreplicas

      - alert: OrbitMQRepeatedElections
        expr: round(sum by (cluster, broker_name) (increase(rocketmq_controller_failovers_total[10m]))) >= 3
        labels: {severity: critical}
        annotations:
          summary: "The master of {{ $labels.broker_name }} has failed {{ $value }} times in ten minutes."
          runbook: docs/reference/alerts.md#orbitmqrepeatedelections

      - alert: OrbitMQNoControllerLeader
        expr: max by (job) (rocketmq_controller_leader) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "No controller of the job {{ $labels.job }} is the leader, so failover is not possible."
          runbook: docs/reference/alerts.md#orbitmqnocontrollerleader

      # One alert per replica group. Without controllers, only the brokers report the state of replication.
      - alert: OrbitMQReplicaOutOfSync
        expr: >
          count by (cluster, broker_name) (
            rocketmq_controller_in_sync_replicas < rocketmq_controller_replicas
            or label_replace(
              rocketmq_ha_slave_state{state="following"} == 0
                or rocketmq_ha_replica_lag_milliseconds / 1000 > 1 * 60,
              "broker_name", "$1", "node_id", "(.*)"))
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A replica of {{ $labels.broker_name }} is down, disconnected or lagging."
          runbook: docs/reference/alerts.md#orbitmqreplicaoutofsync

      - alert: OrbitMQClusterTableStale
        expr: max by (job, instance) (rocketmq_cluster_table_age_seconds) > 30
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The server {{ $labels.instance }} may have outdated users and quotas."
          runbook: docs/reference/alerts.md#orbitmqclustertablestale

  - name: orbitmq-storage
    rules:
      # By default, a broker rejects sends when 2 GiB, or 10% of a disk below 20 GiB, are left.
      - alert: OrbitMQDiskFilling
        expr: >
          rocketmq_store_disk_used_ratio > 0.8
          or rocketmq_store_root_disk_used_ratio > 0.8
          or (rocketmq_store_disk_used_ratio > 0.6
              and predict_linear(rocketmq_store_disk_used_ratio[30m], 120 * 60) > 0.85)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.instance }} is filling up: {{ $value | humanizePercentage }} used."
          runbook: docs/reference/alerts.md#orbitmqdiskfilling

      - alert: OrbitMQStoreNotWritable
        expr: rocketmq_store_writable == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The broker {{ $labels.instance }} cannot store messages."
          runbook: docs/reference/alerts.md#orbitmqstorenotwritable

      - alert: OrbitMQMessageUnreadable
        expr: rocketmq_store_readable == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The broker {{ $labels.instance }} has a corrupt or unreadable message."
          runbook: docs/reference/alerts.md#orbitmqmessageunreadable

      # The series exists once the oldest message is 48 hours old, a day before it can be deleted.
      - alert: OrbitMQUnreadMessagesHeld
        expr: max by (cluster, topic, consumer_group) (rocketmq_unread_held_bytes)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            Old messages of {{ $labels.topic }} wait for {{ $labels.consumer_group }}, and keep
            {{ $value | humanize1024 }}B of log until the disk is short of space.
          runbook: docs/reference/alerts.md#orbitmqunreadmessagesheld

      # A counter by topic and group appears with its first event, which increase() alone would miss. The
      # condition on `up` keeps old counts from looking new after a gap in the scrapes.
      - alert: OrbitMQUnreadMessagesDeleted
        expr: >
          increase(rocketmq_consumer_deleted_unread_messages_total[10m]) > 0
          or (rocketmq_consumer_deleted_unread_messages_total > 0
              unless rocketmq_consumer_deleted_unread_messages_total offset 10m
              and on (job, instance) up offset 10m == 1)
        labels: {severity: critical}
        annotations:
          summary: >-
            Retention deleted messages of {{ $labels.topic }} before {{ $labels.consumer_group }} read them.
          runbook: docs/reference/alerts.md#orbitmqunreadmessagesdeleted

      # Only the replica that is backed up has the time. The range bridges its outage or replacement.
      - alert: OrbitMQBackupTooOld
        expr: >
          time() - max by (cluster, node_id) (max_over_time(rocketmq_backup_timestamp_seconds[3d])) > 30 * 3600
          and on (cluster, node_id) rocketmq_store_writable
        labels: {severity: warning}
        annotations:
          summary: "The newest backup of {{ $labels.node_id }} is {{ $value | humanizeDuration }} old."
          runbook: docs/reference/alerts.md#orbitmqbackuptooold

      # An archive is lost with its group's disks, unless the group has a backup. The range bridges a restart.
      - alert: OrbitMQBackupMissing
        expr: >
          group by (cluster, node_id) (last_over_time(rocketmq_archive_active[1h]))
          unless on (cluster, node_id) rocketmq_backup_timestamp_seconds
        for: 30h
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.node_id }} uses tiered storage, but has no backup."
          runbook: docs/reference/alerts.md#orbitmqbackupmissing

      - alert: OrbitMQCertificateExpiring
        expr: >
          (min by (job, instance, subject) (rocketmq_certificate_expiry_timestamp_seconds) - time())
          / 86400 < 30
        labels: {severity: warning}
        annotations:
          summary: >-
            The certificate {{ $labels.subject }} of {{ $labels.instance }} has
            {{ $value | printf "%.0f" }} days left.
          runbook: docs/reference/alerts.md#orbitmqcertificateexpiring

  - name: orbitmq-applications
    rules:
      # Slaves report lag too. Only masters report rocketmq_ha_in_sync_replicas.
      - alert: OrbitMQConsumerLagGrowing
        expr: >
          rocketmq_consumer_lag_messages{is_system="false"} > rocketmq_consumer_lag_messages offset 10m
          and rocketmq_consumer_lag_latency_milliseconds / 1000 > 5 * 60
          and on (job, instance) rocketmq_ha_in_sync_replicas
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            The group {{ $labels.consumer_group }} is {{ $value | humanize }} messages behind on
            {{ $labels.topic }} and falling further behind.
          runbook: docs/reference/alerts.md#orbitmqconsumerlaggrowing

      - alert: OrbitMQDeliveryOverdue
        expr: >
          max by (cluster, node_id) (
            {__name__=~"rocketmq_(delay_dequeue|timer_dequeue|timer_enqueue)_latency_milliseconds"})
          / 1000 > 2 * 60
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: >-
            Delayed messages, timers or retries at {{ $labels.node_id }} are
            {{ $value | humanizeDuration }} overdue.
          runbook: docs/reference/alerts.md#orbitmqdeliveryoverdue

      - alert: OrbitMQConflictingFilters
        expr: max by (cluster, topic, consumer_group) (rocketmq_consumer_conflicting_filters) > 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            Members of {{ $labels.consumer_group }} have different filters for {{ $labels.topic }}, which
            holds its queues. mqadmin why names the members.
          runbook: docs/reference/alerts.md#orbitmqconflictingfilters

      - alert: OrbitMQDeadLetters
        expr: >
          (increase(rocketmq_send_to_dlq_messages_total[10m]) > 0
           or (rocketmq_send_to_dlq_messages_total
               unless rocketmq_send_to_dlq_messages_total offset 10m
               and on (job, instance) up offset 10m == 1))
          unless on (job, instance, consumer_group) rocketmq_dlq_pending_messages == 0
        labels: {severity: warning}
        annotations:
          summary: "The group {{ $labels.consumer_group }} failed to process messages of {{ $labels.topic }}."
          runbook: docs/reference/alerts.md#orbitmqdeadletters

      - alert: OrbitMQLimitNearlyReached
        expr: rocketmq_limit_used / rocketmq_limit_capacity > 0.8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $labels.instance }} uses {{ $value | humanizePercentage }} of its limit on {{ $labels.limit }}.
          runbook: docs/reference/alerts.md#orbitmqlimitnearlyreached

  # Only brokers with tiered storage export these metrics.
  - name: orbitmq-tiered-storage
    rules:
      - alert: OrbitMQArchiveLagging
        expr: >
          rocketmq_archive_lag_milliseconds / 1000 > 15 * 60
          and on (job, instance) rocketmq_ha_in_sync_replicas
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The uploads of {{ $labels.node_id }} are {{ $value | humanizeDuration }} behind."
          runbook: docs/reference/alerts.md#orbitmqarchivelagging

      - alert: OrbitMQArchiveErrors
        expr: increase(rocketmq_archive_errors_total[5m]) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Tiered storage keeps reporting {{ $labels.operation }} errors on {{ $labels.instance }}."
          runbook: docs/reference/alerts.md#orbitmqarchiveerrors

      # The maximum keeps an old gap from looking new when a new replica learns of it.
      - alert: OrbitMQArchiveGap
        expr: >
          max by (job, cluster, node_id) (rocketmq_archive_gap_bytes)
          > max by (job, cluster, node_id) (rocketmq_archive_gap_bytes offset 10m)
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.node_id }} deleted messages before it had uploaded them to tiered storage."
          runbook: docs/reference/alerts.md#orbitmqarchivegap

  # Only mqadmin mirror exports these metrics.
  - name: orbitmq-mirror
    rules:
      - alert: OrbitMQMirrorStalled
        expr: >
          max by (mirror) (rocketmq_mirror_problems) > 0
          or max by (mirror) (rocketmq_mirror_active) == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "The mirror {{ $labels.mirror }} cannot copy everything."
          runbook: docs/reference/alerts.md#orbitmqmirrorstalled

      # The lag exceeds what the last five minutes have copied.
      - alert: OrbitMQMirrorLagging
        expr: >
          sum by (mirror, topic) (rocketmq_mirror_lag_messages)
          > sum by (mirror, topic) (increase(rocketmq_mirror_messages_total[5m]))
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The mirror {{ $labels.mirror }} is {{ $value }} messages behind in {{ $labels.topic }}."
          runbook: docs/reference/alerts.md#orbitmqmirrorlagging

      # A mirror often finds a gap as it starts, before Prometheus has seen the counters at 0.
      - alert: OrbitMQMirrorGap
        expr: >
          (rocketmq_mirror_lost_messages_total + rocketmq_mirror_rewinds_total) > 0
          unless (rocketmq_mirror_lost_messages_total + rocketmq_mirror_rewinds_total)
          == (rocketmq_mirror_lost_messages_total offset 30m + rocketmq_mirror_rewinds_total offset 30m)
        labels: {severity: warning}
        annotations:
          summary: "The source of the mirror {{ $labels.mirror }} has lost messages of {{ $labels.topic }}."
          runbook: docs/reference/alerts.md#orbitmqmirrorgap
