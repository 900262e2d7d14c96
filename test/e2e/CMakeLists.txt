# SPDX-License-Identifier: Apache-2.0
# A small SDK application, and the script that runs it against real processes on loopback.
orbitmq_test_program(NAME e2e_client SRCS e2e_client.cc journal_sender.cc feature_clients.cc
  LIBS OrbitMQ::client)
add_dependencies(e2e_client grpc_load)  # feature_load.py finds it in the same directory.

orbitmq_script_test(NAME e2e_processes LABEL e2e OWN_NETWORK TIMEOUT 500
  COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/run.py" $<TARGET_FILE:mqnamesrv>
    $<TARGET_FILE:mqbroker> $<TARGET_FILE:e2e_client>
  TARGETS mqnamesrv mqbroker e2e_client orbitmq_quickstart)

orbitmq_script_test(NAME e2e_full_disk LABEL e2e-long OWN_NETWORK
  COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/full_disk.py" $<TARGET_FILE:mqnamesrv>
    $<TARGET_FILE:mqbroker> $<TARGET_FILE:e2e_client>
  TARGETS mqnamesrv mqbroker e2e_client)

orbitmq_script_test(NAME e2e_exhausted_disk LABEL e2e-long OWN_NETWORK TIMEOUT 300
  COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/exhausted_disk.py" $<TARGET_FILE:mqnamesrv>
    $<TARGET_FILE:mqbroker> tmpfs
  TARGETS mqnamesrv mqbroker)
foreach(file_system IN ITEMS xfs btrfs)
  orbitmq_script_test(NAME e2e_exhausted_${file_system} LABEL more-faults OWN_NETWORK TIMEOUT 400
    COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/exhausted_disk.py" $<TARGET_FILE:mqnamesrv>
      $<TARGET_FILE:mqbroker> ${file_system}
    TARGETS mqnamesrv mqbroker)
endforeach()

orbitmq_script_test(NAME e2e_default_faults LABEL e2e-long OWN_NETWORK TIMEOUT 600
  COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/default_faults.py" $<TARGET_FILE:mqbroker>
  TARGETS mqbroker)
orbitmq_script_test(NAME e2e_default_faults_xfs LABEL more-faults OWN_NETWORK TIMEOUT 600
  COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/default_faults.py" $<TARGET_FILE:mqbroker> 1 1 xfs
  TARGETS mqbroker)

# Repeated kill -9 under load; each cycle counts as a test case.
orbitmq_script_test(NAME e2e_kill_loop LABEL e2e-long OWN_NETWORK TIMEOUT 500
  COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/kill_loop.py" $<TARGET_FILE:mqnamesrv>
    $<TARGET_FILE:mqbroker> $<TARGET_FILE:e2e_client> --cycles 50
  TARGETS mqnamesrv mqbroker e2e_client)

# Full clusters. Members are killed and paused through cluster.sh, or partitioned with network namespaces
# (requires root).
foreach(sample IN ITEMS standalone 2m-noslave 2m-2s-async 2m-2s-sync)
  set(stage e2e-long)
  if(sample MATCHES "noslave|async")  # They take minutes, and 2m-2s-sync has the same faults.
    set(stage more-faults)
  endif()
  orbitmq_script_test(NAME e2e_cluster_faults_${sample} LABEL ${stage} OWN_NETWORK TIMEOUT 500
    COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/cluster_faults.py"
      "${PROJECT_SOURCE_DIR}/distribution/bin/cluster.sh" $<TARGET_FILE:mqnamesrv> $<TARGET_FILE:mqbroker>
      $<TARGET_FILE:e2e_client> ${sample}
    TARGETS mqnamesrv mqbroker e2e_client)
  orbitmq_script_test(NAME e2e_cluster_partitions_${sample} LABEL ${stage} OWN_NETWORK TIMEOUT 500
    COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/cluster_partitions.py"
      "${PROJECT_SOURCE_DIR}/distribution/conf" $<TARGET_FILE:mqnamesrv> $<TARGET_FILE:mqbroker>
      $<TARGET_FILE:e2e_client> ${sample}
    TARGETS mqnamesrv mqbroker e2e_client)
endforeach()

# Planned and forced master switches.
orbitmq_script_test(NAME e2e_switch_master LABEL e2e-long OWN_NETWORK TIMEOUT 300
  COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/switch_master.py"
    "${PROJECT_SOURCE_DIR}/distribution/bin/cluster.sh" $<TARGET_FILE:mqnamesrv> $<TARGET_FILE:mqbroker>
    $<TARGET_FILE:e2e_client> $<TARGET_FILE:mqadmin>
  TARGETS mqnamesrv mqbroker e2e_client mqadmin)

orbitmq_script_test(NAME e2e_noisy_neighbour LABEL e2e-long OWN_NETWORK TIMEOUT 300
  COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/noisy_neighbour.py" $<TARGET_FILE:mqnamesrv>
    $<TARGET_FILE:mqbroker> $<TARGET_FILE:e2e_client> $<TARGET_FILE:mqadmin>
  TARGETS mqnamesrv mqbroker e2e_client mqadmin)

# Attacks by strangers and local users (requires root).
orbitmq_script_test(NAME e2e_security LABEL e2e-long OWN_NETWORK TIMEOUT 400
  COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/security.py" "${PROJECT_BINARY_DIR}/bin"
  TARGETS mqnamesrv mqbroker mqcontroller mqadmin mqstore)

orbitmq_script_test(NAME e2e_mirror_ledger LABEL e2e-long OWN_NETWORK TIMEOUT 400
  COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/mirror_ledger.py" "${PROJECT_BINARY_DIR}/bin"
  TARGETS mqnamesrv mqbroker mqadmin)

# The cluster key, the CA and a password are replaced under load.
orbitmq_script_test(NAME e2e_rotation LABEL e2e-long OWN_NETWORK TIMEOUT 300
  COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/rotation.py" "${PROJECT_BINARY_DIR}/bin"
    $<TARGET_FILE:e2e_client>
  TARGETS mqnamesrv mqbroker mqcontroller mqadmin mqstore e2e_client)

# The files of `mqadmin initCluster`, also as running processes (requires root).
# It downloads an S3 server before it isolates itself, so it cannot use OWN_NETWORK.
orbitmq_script_test(NAME e2e_generated_cluster LABEL e2e-long PARALLEL TIMEOUT 300
  COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/generated_cluster.py" "${PROJECT_BINARY_DIR}/bin"
  TARGETS mqnamesrv mqbroker mqadmin mqstore)

# Tests the checker of `failover.py --features` on journals with injected losses.
orbitmq_script_test(NAME e2e_feature_checker LABEL e2e PARALLEL
  COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/feature_checker_test.py")

# Tests the soak campaign's verdict on synthetic samples.
orbitmq_script_test(NAME e2e_soak_growth LABEL e2e PARALLEL
  COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/soak_growth_test.py")

# Controller-elected masters are killed, paused and partitioned (network namespaces; requires root).
orbitmq_script_test(NAME e2e_failover LABEL e2e-long OWN_NETWORK TIMEOUT 500
  COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/failover.py" $<TARGET_FILE:mqnamesrv>
    $<TARGET_FILE:mqbroker> $<TARGET_FILE:e2e_client> $<TARGET_FILE:mqadmin>
  TARGETS mqnamesrv mqbroker e2e_client mqadmin)

# All features together with access control, under one fault of each kind (requires root).
orbitmq_script_test(NAME e2e_failover_features LABEL e2e-long OWN_NETWORK TIMEOUT 500
  COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/failover.py" $<TARGET_FILE:mqnamesrv>
    $<TARGET_FILE:mqbroker> $<TARGET_FILE:e2e_client> $<TARGET_FILE:mqadmin> --features --secured
  TARGETS mqnamesrv mqbroker e2e_client mqadmin)

# A growing cluster whose users and key change, under three faults (requires root).
orbitmq_script_test(NAME e2e_failover_users LABEL more-faults OWN_NETWORK TIMEOUT 500
  COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/failover.py" $<TARGET_FILE:mqnamesrv>
    $<TARGET_FILE:mqbroker> $<TARGET_FILE:e2e_client> $<TARGET_FILE:mqadmin> --users --rate 50
    --kinds wipe,full-disk,kill-leader
  TARGETS mqnamesrv mqbroker e2e_client mqadmin)

# All features at a low rate, with the console, under ThreadSanitizer (requires root). The script's first
# line selects Debian's Python, which has the modules that the console's client needs.
if(ORBITMQ_SANITIZE STREQUAL "thread")
  add_library(deliberate_race MODULE deliberate_race.cc)
  target_link_libraries(deliberate_race PRIVATE orbitmq_flags)
  orbitmq_script_test(NAME e2e_races LABEL races TIMEOUT 600
    COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/races.py" $<TARGET_FILE:mqnamesrv> $<TARGET_FILE:mqbroker>
      $<TARGET_FILE:e2e_client> $<TARGET_FILE:mqadmin> $<TARGET_FILE:deliberate_race>
    TARGETS mqnamesrv mqbroker e2e_client mqadmin deliberate_race)
endif()

# The dashboard and the alert rules (requires root). It downloads Prometheus, so it is not in the core suite.
orbitmq_script_test(NAME monitoring LABEL monitoring TIMEOUT 700
  COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/monitoring_test.py" $<TARGET_FILE:mqnamesrv>
    $<TARGET_FILE:mqbroker> $<TARGET_FILE:e2e_client> $<TARGET_FILE:mqadmin>
    "${PROJECT_BINARY_DIR}/prometheus"
  TARGETS mqnamesrv mqbroker e2e_client mqadmin)
orbitmq_script_test(NAME alert_rules LABEL install TIMEOUT 400
  COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/alert_rules_test.py"
    "${PROJECT_BINARY_DIR}/prometheus")
