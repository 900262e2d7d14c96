# SPDX-License-Identifier: Apache-2.0
orbitmq_test(NAME broker_test
  SRCS
    broker_fixture.cc
    broker_test.cc
    errata_test.cc
    handler_table_test.cc
    in_process_test.cc
    admin/admin_requests_test.cc
    admin/broker_metrics_test.cc
    admin/broker_stats_test.cc
    admin/cleaning_test.cc
    stats/unread_hold_test.cc
    admin/config_update_test.cc
    admin/relay_test.cc
    clients/parked_requests_test.cc
    clients/queue_claims_test.cc
    config/advertised_address_test.cc
    config/broker_options_test.cc
    config/vip_port_test.cc
    failover/startup_log_check_test.cc
    failover/offset_fence_test.cc
    failover/progress_clamp_test.cc
    failover/role_change_test.cc
    failover/role_machine_test.cc
    failover/split_brain_test.cc
    message/record_resolver_test.cc
    message/put_hooks_test.cc
    message/put_message_test.cc
    metadata/config_corruption_test.cc
    metadata/saves_test.cc
    metadata/topic_lifecycle_test.cc
    requests/default_flush_test.cc
    requests/offset_handler_test.cc
    requests/pull_handler_test.cc
    requests/queue_reads_test.cc
    requests/reply_handler_test.cc
    requests/retry_delay_test.cc
    requests/send_drain_test.cc
    requests/send_handler_test.cc
    routing/registration_test.cc
    service/services_model_test.cc
    service/master_services_test.cc
    standby/remote_escape_appender_test.cc
    standby/many_topics_test.cc
    standby/offset_return_test.cc
    standby/replica_group_test.cc
    standby/standby_test.cc
    transaction/open_transactions_test.cc
    transaction/duplicate_transactions_test.cc
    transaction/late_commit_test.cc
    transaction/long_transactions_test.cc
    transaction/transactions_test.cc
  DEPS broker namesrv sim remoting protocol store common
  LABEL unit asan)
orbitmq_test(NAME ha_test
  SRCS broker_fixture.cc replication/ha_faults_test.cc replication/ha_resync_test.cc
    replication/log_chunker_test.cc replication/ha_test.cc requests/queue_kinds_test.cc
    replication/epochs_test.cc failover/offset_replay_test.cc
    failover/group_retention_test.cc failover/isolated_broker_test.cc failover/new_group_test.cc
    failover/retention_table_test.cc failover/repair_agent_test.cc failover/full_slave_test.cc
    failover/controller_mode_test.cc replication/min_in_sync_test.cc failover/readiness_test.cc
    elected_durability/ack_gate_test.cc elected_durability/corrupt_replica_test.cc
    elected_durability/metadata_log_test.cc replication/record_assembler_test.cc
    message/dedup_failover_test.cc failover/format_level_test.cc
    failover/new_cluster_level_test.cc failover/initial_level_test.cc
  DEPS store_model sim_nodes broker namesrv sim remoting protocol store common)
orbitmq_test(NAME broker_features_test
  SRCS
    broker_fixture.cc
    clients/filter_hold_test.cc
    clients/request_filters_test.cc
    clients/member_notifier_test.cc
    message/admission_test.cc
    message/deduplicator_test.cc
    metadata/apache_store_test.cc
    metadata/derived_topics_test.cc
    gaps/deleted_unread_test.cc
    gaps/hidden_lookups_test.cc
    lite/lite_expiry_test.cc
    metadata/reserve_time_test.cc
    metadata/table_journal_test.cc
    pop/apache_revive_log_test.cc
    pop/lite_delivery_test.cc
    pop/message_group_test.cc
    pop/pop_model_test.cc
    pop/pop_restart_test.cc
    pop/pop_service_test.cc
    pop/retry_owner_test.cc
    replication/missing_slave_test.cc
    requests/assignment_test.cc
    requests/dead_letters_test.cc
    requests/failure_record_test.cc
    requests/group_start_test.cc
    requests/packed_batches_test.cc
    service/retention_hold_test.cc
    service/retention_poll_test.cc
    service/set_aside_test.cc
    shared_limits_test.cc
    timer/timer_listing_test.cc
    timer/timer_rate_limiter_test.cc
    timer/timers_test.cc
    pop/pop_redelivery_test.cc
    pop/pop_priority_test.cc
    pop/lease_window_test.cc
    pop/pop_window_test.cc
    pop/pop_slow_disk_test.cc
  DEPS sim_nodes broker namesrv sim remoting protocol store common)
orbitmq_test(NAME access_test
  SRCS
    broker_fixture.cc
    access/access_control_test.cc
    access/client_id_test.cc
    access/light_queue_share_test.cc
    access/bypass_test.cc
    access/cluster_access_test.cc
    access/isolation_test.cc
    access/cluster_tables_test.cc
    access/console_admin_test.cc
    access/key_rotation_test.cc
    lite/lite_admin_test.cc
    access/plaintext_clients_test.cc
    access/shared_users_test.cc
    access/stranger_test.cc
    access/user_admin_test.cc
    access/user_limits_test.cc
    access/user_replication_test.cc
  DEPS sim_nodes broker namesrv sim remoting protocol store common)
orbitmq_test(NAME quota_test
  SRCS broker_fixture.cc quota/quota_test.cc
  DEPS sim_nodes broker namesrv sim remoting protocol store common)
orbitmq_test(NAME client_limits_test
  SRCS clients/client_limits_test.cc
  DEPS broker sim remoting protocol store common
  LABEL unit asan)
# Runs on real threads instead of the simulator.
orbitmq_test(NAME flush_timeout_test
  SRCS requests/flush_timeout_test.cc
  DEPS broker remoting protocol store common temp_directory)
orbitmq_script_test(NAME exposure LABEL e2e OWN_NETWORK
  COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/exposure_test.py" $<TARGET_FILE_DIR:mqbroker>
  TARGETS mqbroker mqnamesrv mqcontroller mqadmin)
orbitmq_script_test(NAME mqbroker_host LABEL e2e-long OWN_NETWORK TARGETS mqbroker
  COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/host_test.py" $<TARGET_FILE:mqbroker>)
orbitmq_script_test(NAME mqbroker LABEL e2e
  COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/mqbroker_test.py" $<TARGET_FILE:mqbroker>
    $<TARGET_FILE:mqnamesrv> $<TARGET_FILE:mqcontroller> $<TARGET_FILE:mqadmin>
  TARGETS mqbroker mqnamesrv mqcontroller mqadmin)
