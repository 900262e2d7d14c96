# SPDX-License-Identifier: Apache-2.0
orbitmq_test(NAME mqstore_test
  SRCS mqstore/backup_bucket_test.cc mqstore/backup_test.cc mqstore/dump_test.cc
    mqstore/mqstore_test.cc
  DEPS mqstore_parts store remoting common golden temp_directory)
orbitmq_test(NAME mqadmin_test
  SRCS
    admin/actions/master_switch_test.cc
    admin/client/cluster_test.cc
    admin/diagnose/archive_findings_test.cc
    admin/diagnose/controller_findings_test.cc
    admin/diagnose/doctor_test.cc
    admin/diagnose/group_diagnosis_test.cc
    admin/diagnose/group_report_test.cc
    admin/diagnose/master_balance_test.cc
    admin/diagnose/retention_findings_test.cc
    admin/diagnose/secret_findings_test.cc
    admin/diagnose/stop_rules_test.cc
    admin/diagnose/unsafe_settings_test.cc
    admin/query/cluster/stats_history_test.cc
    admin/text/trace_record_test.cc
    json/json_value_test.cc
    mqadmin/cli/tls_choice_test.cc
    mqadmin/commands/command_table_test.cc
    mqadmin/mqadmin_driver_test.cc
    mqadmin/mqadmin_test.cc
    mqadmin/print/controller_view_test.cc
  DEPS mqadmin_parts remoting common temp_directory)
orbitmq_test(NAME load_test SRCS load/load_generator_test.cc DEPS load sim)

orbitmq_script_test(NAME mqstore_program LABEL e2e-long OWN_NETWORK
  COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/mqstore_program_test.py"
          "${PROJECT_BINARY_DIR}/bin" "${PROJECT_SOURCE_DIR}/test/golden/store"
  TARGETS mqstore mqbroker store_bench)
orbitmq_script_test(NAME mqstore_backup LABEL e2e OWN_NETWORK
  COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/mqstore_backup_test.py"
          "${PROJECT_BINARY_DIR}/bin"
  TARGETS mqstore mqadmin mqnamesrv mqbroker mqcontroller)
orbitmq_script_test(NAME big_store_slice LABEL e2e-long
  COMMAND Python3::Interpreter "${PROJECT_SOURCE_DIR}/bench/big_store.py"
          --build "${PROJECT_BINARY_DIR}" --slice
  TARGETS mqbroker store_bench mqperf)
orbitmq_script_test(NAME mqadmin_can_stop LABEL e2e-long OWN_NETWORK
  COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/mqadmin_can_stop_test.py"
          "${PROJECT_BINARY_DIR}/bin"
  TARGETS mqadmin mqnamesrv mqbroker)
orbitmq_test_program(NAME group_member SRCS group_member.cc LIBS OrbitMQ::client)
orbitmq_script_test(NAME mqadmin_program LABEL e2e OWN_NETWORK
  COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/mqadmin_program_test.py"
          "${PROJECT_BINARY_DIR}/bin"
  TARGETS mqadmin mqnamesrv mqbroker group_member)
orbitmq_script_test(NAME mqadmin_access LABEL e2e OWN_NETWORK
  COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/mqadmin_access_test.py"
          "${PROJECT_BINARY_DIR}/bin"
  TARGETS mqadmin mqnamesrv mqbroker mqperf)
orbitmq_script_test(NAME mqadmin_cluster_users LABEL e2e-long OWN_NETWORK
  COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/mqadmin_cluster_users_test.py"
          "${PROJECT_BINARY_DIR}/bin"
  TARGETS mqadmin mqcontroller mqnamesrv mqbroker)
orbitmq_script_test(NAME mqadmin_controller LABEL e2e OWN_NETWORK
  COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/mqadmin_controller_test.py"
          "${PROJECT_BINARY_DIR}/bin"
  TARGETS mqadmin mqcontroller mqnamesrv mqbroker)
orbitmq_script_test(NAME mqadmin_everyday LABEL e2e OWN_NETWORK
  COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/mqadmin_everyday_test.py"
          "${PROJECT_BINARY_DIR}/bin"
  TARGETS mqadmin mqnamesrv mqbroker)
orbitmq_script_test(NAME mqadmin_election LABEL e2e-long OWN_NETWORK
  COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/mqadmin_election_test.py"
          "${PROJECT_BINARY_DIR}/bin"
  TARGETS mqadmin mqcontroller mqnamesrv mqbroker)
orbitmq_script_test(NAME mqadmin_networks LABEL e2e-long OWN_NETWORK
  COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/mqadmin_networks_test.py"
          "${PROJECT_BINARY_DIR}/bin"
  TARGETS mqadmin mqcontroller mqnamesrv mqbroker)
orbitmq_script_test(NAME mqadmin_unsaved LABEL e2e OWN_NETWORK
  COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/mqadmin_unsaved_test.py"
          "${PROJECT_BINARY_DIR}/bin"
  TARGETS mqadmin mqcontroller mqnamesrv mqbroker)
orbitmq_script_test(NAME mqadmin_faults LABEL e2e-long OWN_NETWORK
  COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/mqadmin_faults_test.py"
          "${PROJECT_BINARY_DIR}/bin"
  TARGETS mqadmin mqnamesrv mqbroker)
orbitmq_script_test(NAME mqadmin_offsets LABEL e2e OWN_NETWORK
  COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/mqadmin_offsets_test.py"
          "${PROJECT_BINARY_DIR}/bin"
  TARGETS mqadmin mqnamesrv mqbroker group_member)
orbitmq_script_test(NAME mqadmin_options LABEL e2e OWN_NETWORK
  COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/mqadmin_options_test.py"
          "${PROJECT_BINARY_DIR}/bin"
  TARGETS mqadmin mqnamesrv mqbroker)
orbitmq_script_test(NAME mqadmin_redelivery LABEL e2e OWN_NETWORK
  COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/mqadmin_redelivery_test.py"
          "${PROJECT_BINARY_DIR}/bin"
  TARGETS mqadmin mqnamesrv mqbroker group_member)
orbitmq_script_test(NAME mqadmin_dump LABEL e2e OWN_NETWORK
  COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/mqadmin_dump_test.py" "${PROJECT_BINARY_DIR}/bin"
  TARGETS mqadmin mqnamesrv mqbroker)
orbitmq_script_test(NAME mqadmin_input LABEL e2e OWN_NETWORK
  COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/mqadmin_input_test.py" "${PROJECT_BINARY_DIR}/bin"
  TARGETS mqadmin mqnamesrv mqbroker)
# Its first line selects the Python that has the modules for the console's API.
orbitmq_script_test(NAME mqadmin_loss LABEL e2e-long OWN_NETWORK
  COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/mqadmin_loss_test.py" "${PROJECT_BINARY_DIR}/bin"
  TARGETS mqadmin mqnamesrv mqbroker)
orbitmq_script_test(NAME mqadmin_apply LABEL e2e-long OWN_NETWORK
  COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/mqadmin_apply_test.py" "${PROJECT_BINARY_DIR}/bin"
  TARGETS mqadmin mqnamesrv mqbroker)
orbitmq_script_test(NAME mqadmin_lite LABEL e2e OWN_NETWORK
  COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/mqadmin_lite_test.py" "${PROJECT_BINARY_DIR}/bin"
  TARGETS mqadmin mqnamesrv mqbroker)
orbitmq_script_test(NAME mqadmin_drain LABEL e2e OWN_NETWORK
  COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/mqadmin_drain_test.py"
          "${PROJECT_BINARY_DIR}/bin"
  TARGETS mqadmin mqnamesrv mqbroker)
orbitmq_script_test(NAME mqadmin_migration LABEL e2e OWN_NETWORK
  COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/mqadmin_migration_test.py"
          "${PROJECT_BINARY_DIR}/bin"
  TARGETS mqadmin mqnamesrv mqbroker mqstore)
orbitmq_test_program(NAME scale_out_clients SRCS scale_out_clients.cc LIBS OrbitMQ::client)
orbitmq_script_test(NAME mqadmin_extend LABEL e2e-long OWN_NETWORK
  COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/mqadmin_extend_test.py"
          "${PROJECT_BINARY_DIR}/bin"
  TARGETS mqadmin mqnamesrv mqbroker scale_out_clients)
orbitmq_script_test(NAME mqadmin_retention LABEL e2e OWN_NETWORK
  COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/mqadmin_retention_test.py"
          "${PROJECT_BINARY_DIR}/bin"
  TARGETS mqadmin mqnamesrv mqbroker)
orbitmq_script_test(NAME mqadmin_quotas LABEL e2e OWN_NETWORK
  COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/mqadmin_quotas_test.py"
          "${PROJECT_BINARY_DIR}/bin"
  TARGETS mqadmin mqnamesrv mqbroker)
orbitmq_script_test(NAME mqadmin_timers LABEL e2e OWN_NETWORK
  COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/mqadmin_timers_test.py"
          "${PROJECT_BINARY_DIR}/bin"
  TARGETS mqadmin mqnamesrv mqbroker mqstore)
orbitmq_script_test(NAME mqadmin_dns LABEL e2e-long OWN_NETWORK
  COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/mqadmin_dns_test.py" $<TARGET_FILE:mqnamesrv>
          $<TARGET_FILE:mqbroker> $<TARGET_FILE:e2e_client> $<TARGET_FILE:mqadmin>
  TARGETS mqadmin mqnamesrv mqbroker e2e_client)
orbitmq_script_test(NAME mqadmin_tls LABEL e2e OWN_NETWORK
  COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/mqadmin_tls_test.py"
          "${PROJECT_BINARY_DIR}/bin"
  TARGETS mqadmin mqnamesrv mqbroker)
orbitmq_script_test(NAME mqadmin_certificate LABEL e2e OWN_NETWORK
  COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/mqadmin_certificate_test.py"
          "${PROJECT_BINARY_DIR}/bin"
  TARGETS mqadmin mqnamesrv mqbroker mqcontroller)
orbitmq_script_test(NAME mqadmin_terminal LABEL e2e-long OWN_NETWORK
  COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/mqadmin_terminal_test.py"
          "${PROJECT_BINARY_DIR}/bin"
  TARGETS mqadmin mqnamesrv mqbroker)
orbitmq_script_test(NAME mqadmin_shells LABEL shells
  COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/mqadmin_terminal_test.py"
    "${PROJECT_BINARY_DIR}/bin" --shells
  TARGETS mqadmin mqnamesrv mqbroker)
orbitmq_script_test(NAME mqadmin_mirror LABEL e2e-long OWN_NETWORK TIMEOUT 400
  COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/mqadmin_mirror_test.py"
          "${PROJECT_BINARY_DIR}/bin"
  TARGETS mqadmin mqnamesrv mqbroker)
