# SPDX-License-Identifier: Apache-2.0
orbitmq_module(NAME load SRCS load/load_generator.cc DEPS common)

orbitmq_module(NAME tools_json SRCS json/json_value.cc DEPS protocol common)
target_include_directories(orbitmq_tools_json SYSTEM PRIVATE
  ${RAPIDJSON_INCLUDE_DIRS} ${RapidJSON_INCLUDE_DIRS})

orbitmq_module(NAME mqstore_parts
  SRCS
    mqstore/backup.cc
    mqstore/backup_bucket.cc
    mqstore/backup_commands.cc
    mqstore/backup_directory.cc
    mqstore/backup_lineage.cc
    mqstore/backup_manifest.cc
    mqstore/backup_medium.cc
    mqstore/config_check.cc
    mqstore/dump.cc
    mqstore/findings.cc
    mqstore/index_check.cc
    mqstore/log_walk.cc
    mqstore/progress.cc
    mqstore/queue_check.cc
    mqstore/read_only_overlay.cc
    mqstore/repair.cc
    mqstore/restore.cc
    mqstore/store_directory.cc
    mqstore/verify.cc
  DEPS tools_json store s3 protocol common
  LIBS OpenSSL::Crypto)
orbitmq_program(NAME mqstore
  SRCS mqstore/main.cc
  DEPS mqstore_parts remoting command_line
  LIBS gflags INSTALL)
target_compile_definitions(mqstore PRIVATE ORBITMQ_VERSION="${PROJECT_VERSION}")

# The queries, diagnoses and actions behind mqadmin and the console. This library prints nothing.
orbitmq_module(NAME admin COLD
  SRCS
    admin/actions/config_change.cc
    admin/actions/drain_broker.cc
    admin/actions/election.cc
    admin/actions/extend_topics.cc
    admin/actions/group_change.cc
    admin/actions/import_metadata.cc
    admin/actions/master_balance.cc
    admin/actions/master_switch.cc
    admin/actions/move_timers.cc
    admin/actions/offset_reset.cc
    admin/actions/order_conf.cc
    admin/actions/quotas.cc
    admin/actions/raise_format_level.cc
    admin/actions/redelivery.cc
    admin/actions/sending.cc
    admin/actions/switch_master.cc
    admin/actions/timer_recall.cc
    admin/actions/topic_change.cc
    admin/actions/transactions.cc
    admin/client/admin_connection.cc
    admin/client/busy_retry_client.cc
    admin/client/cluster.cc
    admin/client/denial_memory.cc
    admin/client/extension_call.cc
    admin/client/name_checks.cc
    admin/diagnose/access_findings.cc
    admin/diagnose/cluster_collector.cc
    admin/diagnose/cluster_findings.cc
    admin/diagnose/controller_findings.cc
    admin/diagnose/drain_status.cc
    admin/diagnose/groups/group_collector.cc
    admin/diagnose/lag_findings.cc
    admin/diagnose/replica_health.cc
    admin/diagnose/groups/group_diagnosis.cc
    admin/diagnose/group_report.cc
    admin/diagnose/limit_findings.cc
    admin/diagnose/groups/member_reports.cc
    admin/diagnose/replica_findings.cc
    admin/diagnose/retention_findings.cc
    admin/diagnose/secret_findings.cc
    admin/diagnose/server_versions.cc
    admin/diagnose/stop_check.cc
    admin/diagnose/stop_rules.cc
    admin/diagnose/timer_findings.cc
    admin/diagnose/unsafe_settings.cc
    admin/diagnose/unsaved_settings.cc
    admin/mirror/copy_budget.cc
    admin/mirror/copy_format.cc
    admin/mirror/copy_map.cc
    admin/mirror/group_progress.cc
    admin/mirror/mirror.cc
    admin/mirror/mirror_metrics.cc
    admin/mirror/mirror_site.cc
    admin/mirror/offset_carrier.cc
    admin/mirror/page_reader.cc
    admin/mirror/queue_assignment.cc
    admin/mirror/queue_copier.cc
    admin/mirror/queue_page.cc
    admin/mirror/returning_messages.cc
    admin/mirror/site_switch.cc
    admin/mirror/state_log.cc
    admin/mirror/target_group.cc
    admin/mirror/topic_plan.cc
    admin/preview/change_checks.cc
    admin/preview/loss_account.cc
    admin/query/cluster/archive_report.cc
    admin/query/cluster/broker_details.cc
    admin/query/cluster/broker_runtime.cc
    admin/query/cluster/controller_search.cc
    admin/query/cluster/controller_state.cc
    admin/query/cluster/properties_view.cc
    admin/query/cluster/replica_groups.cc
    admin/query/cluster/stats_history.cc
    admin/query/groups/group_summary.cc
    admin/query/groups/group_view.cc
    admin/query/groups/in_flight.cc
    admin/query/groups/lite_view.cc
    admin/query/messages/dead_letters.cc
    admin/query/messages/delivery_state.cc
    admin/query/messages/message_browser.cc
    admin/query/messages/message_lookup.cc
    admin/query/messages/message_search.cc
    admin/query/messages/message_track.cc
    admin/query/messages/message_view.cc
    admin/query/messages/pending_timers.cc
    admin/query/messages/queue_reading.cc
    admin/query/security/access_queries.cc
    admin/query/security/quota_queries.cc
    admin/query/security/user_access.cc
    admin/query/topics/inventory.cc
    admin/query/topics/topic_retention.cc
    admin/query/topics/topic_view.cc
    admin/query/topics/traffic.cc
    admin/text/durations.cc
    admin/text/java_format.cc
    admin/text/java_text.cc
    admin/text/running_info_text.cc
    admin/text/trace_record.cc
  DEPS tools_json broker_config client stubs remoting protocol common)

add_subdirectory(console)

# The files that initCluster writes out.
set(_setup_files cluster/all-brokers.conf cluster/all-namesrvs.conf cluster/backup.sh cluster/deploy.sh
  cluster/drop-in.conf cluster/install.sh cluster/lib/common.sh cluster/lib/install-release.sh
  cluster/orbitmq-backup@.service cluster/orbitmq-backup@.timer cluster/orbitmq-console.service
  cluster/restart.sh cluster/restore.sh cluster/rotate.sh cluster/unit-state.sh monitoring/alerts.yaml)
list(TRANSFORM _setup_files PREPEND "${PROJECT_SOURCE_DIR}/distribution/")
list(TRANSFORM _setup_files REPLACE "^.*/([^/]+)$" "\\1=\\0" OUTPUT_VARIABLE _embedded)
set(_script "${PROJECT_SOURCE_DIR}/cmake/embed_files.py")
add_custom_command(OUTPUT setup_assets.cc COMMAND "${Python3_EXECUTABLE}" "${_script}" setup_assets.cc
    tools/mqadmin/setup/assets.h orbitmq::tools::setup ${_embedded}
  DEPENDS "${_script}" ${_setup_files} VERBATIM)

orbitmq_module(NAME mqadmin_parts COLD
  SRCS
    mqadmin/apply/apply_commands.cc
    mqadmin/apply/change.cc
    mqadmin/apply/change_costs.cc
    mqadmin/apply/fields.cc
    mqadmin/apply/live_settings.cc
    mqadmin/apply/plan.cc
    mqadmin/apply/settings_file.cc
    mqadmin/cli/arguments.cc
    mqadmin/cli/command_table.cc
    mqadmin/cli/contexts.cc
    mqadmin/cli/credentials_file.cc
    mqadmin/cli/tls_choice.cc
    mqadmin/cluster/archive.cc
    mqadmin/cluster/broker.cc
    mqadmin/cluster/cluster.cc
    mqadmin/cluster/console_command.cc
    mqadmin/cluster/doctor.cc
    mqadmin/cluster/export.cc
    mqadmin/cluster/export_metrics.cc
    mqadmin/cluster/format_level.cc
    mqadmin/cluster/health.cc
    mqadmin/cluster/limits.cc
    mqadmin/cluster/migration_check.cc
    mqadmin/cluster/namesrv.cc
    mqadmin/commands/completion.cc
    mqadmin/commands/help.cc
    mqadmin/commands/meta.cc
    mqadmin/commands/registry.cc
    mqadmin/driver.cc
    mqadmin/groups/connection.cc
    mqadmin/groups/group.cc
    mqadmin/groups/group_change.cc
    mqadmin/groups/lite.cc
    mqadmin/groups/monitor.cc
    mqadmin/groups/offset.cc
    mqadmin/groups/redelivery_commands.cc
    mqadmin/groups/why.cc
    mqadmin/messages/bench.cc
    mqadmin/messages/compaction.cc
    mqadmin/messages/consume.cc
    mqadmin/messages/json_lines.cc
    mqadmin/messages/last_messages.cc
    mqadmin/messages/message.cc
    mqadmin/messages/message_print.cc
    mqadmin/messages/produce.cc
    mqadmin/messages/produce_options.cc
    mqadmin/messages/send.cc
    mqadmin/messages/timer.cc
    mqadmin/messages/trace.cc
    mqadmin/messages/transaction.cc
    mqadmin/print/access_tables.cc
    mqadmin/print/controller_view.cc
    mqadmin/print/line_format.cc
    mqadmin/print/message_printer.cc
    mqadmin/print/properties_printer.cc
    mqadmin/print/send_report.cc
    mqadmin/replication/controller.cc
    mqadmin/replication/drain.cc
    mqadmin/replication/ha.cc
    mqadmin/replication/mirror_command.cc
    mqadmin/replication/switch_master.cc
    mqadmin/security/access_explanation.cc
    mqadmin/security/account_options.cc
    mqadmin/security/acl.cc
    mqadmin/security/certificates.cc
    mqadmin/security/explain_access.cc
    mqadmin/security/import_acl.cc
    mqadmin/security/init_security.cc
    mqadmin/security/initial_secrets.cc
    mqadmin/security/plain_acl.cc
    mqadmin/security/reconcile_access.cc
    mqadmin/security/rotate_secrets.cc
    mqadmin/security/rotation_steps.cc
    mqadmin/security/security_directory.cc
    mqadmin/security/user.cc
    mqadmin/security/user_file.cc
    mqadmin/session/connection_choice.cc
    mqadmin/session/election_wait.cc
    mqadmin/session/export_file.cc
    mqadmin/session/session.cc
    mqadmin/setup/cluster_bucket.cc
    mqadmin/setup/cluster_files.cc
    mqadmin/setup/cluster_join.cc
    mqadmin/setup/cluster_layout.cc
    mqadmin/setup/init_cluster.cc
    mqadmin/text/input_file.cc
    mqadmin/text/line_ranges.cc
    mqadmin/text/line_source.cc
    mqadmin/text/output.cc
    mqadmin/text/plain_table.cc
    mqadmin/text/tool_time.cc
    mqadmin/topics/stats.cc
    mqadmin/topics/top.cc
    mqadmin/topics/topic.cc
    mqadmin/topics/topic_change.cc
  DEPS console admin broker_config load client store s3 stubs remoting protocol common
  LIBS OpenSSL::Crypto PkgConfig::YAML_CPP)
target_sources(orbitmq_mqadmin_parts PRIVATE "${CMAKE_CURRENT_BINARY_DIR}/setup_assets.cc")
target_compile_definitions(orbitmq_mqadmin_parts PRIVATE ORBITMQ_VERSION="${PROJECT_VERSION}")
orbitmq_program(NAME mqadmin SRCS mqadmin/main.cc DEPS mqadmin_parts INSTALL)

# mqadmin generates its own man page and completion scripts from its command table.
set(_gen "${CMAKE_CURRENT_BINARY_DIR}/mqadmin_texts")
set(_generated_files man/mqadmin.1 bash/mqadmin zsh/_mqadmin fish/mqadmin.fish)
list(TRANSFORM _generated_files PREPEND "${_gen}/")
add_custom_command(OUTPUT ${_generated_files}
  COMMAND ${CMAKE_COMMAND} -E make_directory "${_gen}/man" "${_gen}/bash" "${_gen}/zsh" "${_gen}/fish"
  COMMAND mqadmin man > "${_gen}/man/mqadmin.1"
  COMMAND mqadmin completion bash > "${_gen}/bash/mqadmin"
  COMMAND mqadmin completion zsh > "${_gen}/zsh/_mqadmin"
  COMMAND mqadmin completion fish > "${_gen}/fish/mqadmin.fish"
  DEPENDS mqadmin VERBATIM)
add_custom_target(mqadmin_texts ALL DEPENDS ${_generated_files})
add_dependencies(tools mqadmin_texts)
install(FILES "${_gen}/man/mqadmin.1" DESTINATION "${CMAKE_INSTALL_MANDIR}/man1" COMPONENT tools OPTIONAL)
install(FILES "${_gen}/bash/mqadmin" DESTINATION "${CMAKE_INSTALL_DATADIR}/bash-completion/completions"
  COMPONENT tools OPTIONAL)
install(FILES "${_gen}/zsh/_mqadmin" DESTINATION "${CMAKE_INSTALL_DATADIR}/zsh/vendor-completions"
  COMPONENT tools OPTIONAL)
install(FILES "${_gen}/fish/mqadmin.fish" DESTINATION "${CMAKE_INSTALL_DATADIR}/fish/vendor_completions.d"
  COMPONENT tools OPTIONAL)
orbitmq_installed(tools ${_generated_files})
