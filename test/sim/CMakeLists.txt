# SPDX-License-Identifier: Apache-2.0
orbitmq_module(NAME sim SRCS file_corruption.cc sim_scheduler.cc sim_disk.cc sim_network.cc sim_env.cc
  DEPS common)
# In a unity build, GCC treats each included source as a header and warns about its file-local types.
target_compile_options(orbitmq_sim PRIVATE $<$<CXX_COMPILER_ID:GNU>:-Wno-subobject-linkage>)

# OrbitMQ's servers and clients on simulated machines. Tests in other directories use them too.
orbitmq_module(NAME sim_nodes SRCS run_history.cc node.cc order_cluster.cc pop_cluster.cc
  DEPS sim broker client namesrv)

orbitmq_test(NAME sim_env_test SRCS sim_env_test.cc DEPS sim common LABEL unit)

# The simulator binary. A failure prints the commit at which CMake last configured the build.
execute_process(COMMAND git -C "${PROJECT_SOURCE_DIR}" rev-parse --short HEAD
  OUTPUT_VARIABLE ORBITMQ_COMMIT OUTPUT_STRIP_TRAILING_WHITESPACE ERROR_QUIET)
if(NOT ORBITMQ_COMMIT)
  set(ORBITMQ_COMMIT "unknown")
endif()

orbitmq_program(NAME orbitmq_sim_run
  COLD_SRCS
    admin_load.cc
    cluster.cc
    failover_load.cc
    failover_simulation.cc
    sick_replicas.cc
    faults.cc
    feature_load.cc
    filter_simulation.cc
    order_simulation.cc
    pop_simulation.cc
    quorum_simulation.cc
    replication_simulation.cc
    request_fuzzer.cc
    rogue_clients.cc
    sim_main.cc
    simulation.cc
    standby_simulation.cc
    store_image.cc
    timers.cc
    transactions.cc
    workload.cc
    checkers/consume_order.cc
    checkers/delivery.cc
    checkers/failover.cc
    checkers/log.cc
    checkers/offset.cc
    checkers/pop.cc
    checkers/queue_order.cc
    checkers/replica.cc
    checkers/route.cc
    delivery/delivery_cluster.cc
    delivery/delivery_simulation.cc
    delivery/episodes.cc
    groups/dedup_load.cc
    groups/group_cluster.cc
    groups/group_simulation.cc
    groups/keyed_load.cc
    groups/lease_simulation.cc
    groups/manual_commit_load.cc
    groups/ordered_load.cc
    groups/retention_load.cc
    groups/unread_episode.cc
    lite/lite_checker.cc
    lite/lite_consumers.cc
    lite/lite_load.cc
    lite/lite_simulation.cc
    tiered/archive_checker.cc
    tiered/archive_image.cc
    tiered/tiered_load.cc
    tiered/tiered_simulation.cc
    users/application_load.cc
    users/grant_checker.cc
    users/upgrade_simulation.cc
    users/user_load.cc
    users/user_simulation.cc
  DEPS grpc_client sim_nodes sim broker client namesrv store stubs remoting protocol common)
# A separate source file, so that a new commit recompiles nothing else.
file(CONFIGURE OUTPUT commit.cc CONTENT "extern const char kSimulatedCommit[] = \"${ORBITMQ_COMMIT}\";\n")
target_sources(orbitmq_sim_run PRIVATE "${CMAKE_CURRENT_BINARY_DIR}/commit.cc")
orbitmq_server_allocator(orbitmq_sim_run)
set_target_properties(orbitmq_sim_run PROPERTIES
  OUTPUT_NAME orbitmq_sim
  RUNTIME_OUTPUT_DIRECTORY "${PROJECT_BINARY_DIR}/test-bin")

# Fifty fixed seeds plus the regression seeds, split into two tests to use two cores. Each seed counts as one
# case. Sanitizer builds are several times slower, so they run fewer seeds.
file(STRINGS seeds/regressions.txt regression_lines REGEX "^[0-9]+")
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS seeds/regressions.txt)
set(regression_seeds "")
foreach(line IN LISTS regression_lines)
  string(REGEX MATCH "^[0-9]+" seed "${line}")
  list(APPEND regression_seeds ${seed})
endforeach()
list(JOIN regression_seeds "," regression_seeds)
set(more_seeds "")
if(regression_seeds)
  set(more_seeds --more-seeds ${regression_seeds})
endif()
set(first_seeds 1..25)
set(second_seeds 26..50)
if(ORBITMQ_SANITIZE)
  set(first_seeds 1..5)
  set(second_seeds 6..10)
endif()
orbitmq_script_test(NAME sim_seeds_first LABEL sim PARALLEL TIMEOUT 1200 TARGETS orbitmq_sim_run
  COMMAND orbitmq_sim_run --seeds ${first_seeds})
orbitmq_script_test(NAME sim_seeds_second LABEL sim PARALLEL TIMEOUT 1200 TARGETS orbitmq_sim_run
  COMMAND orbitmq_sim_run --seeds ${second_seeds} ${more_seeds})
set(replication_seeds 1..24)
if(ORBITMQ_SANITIZE)
  set(replication_seeds 1..6)
endif()
orbitmq_script_test(NAME sim_replication LABEL sim PARALLEL TIMEOUT 1200 TARGETS orbitmq_sim_run
  COMMAND orbitmq_sim_run --replication --seeds ${replication_seeds})
orbitmq_script_test(NAME sim_filters LABEL sim PARALLEL TIMEOUT 600 TARGETS orbitmq_sim_run
  COMMAND orbitmq_sim_run --filters --seeds 1..6)
set(standby_seeds 1..12)
if(ORBITMQ_SANITIZE)
  set(standby_seeds 1..2)
endif()
orbitmq_script_test(NAME sim_standby LABEL sim PARALLEL TIMEOUT 1200 TARGETS orbitmq_sim_run
  COMMAND orbitmq_sim_run --standby --seeds ${standby_seeds})
orbitmq_script_test(NAME sim_ordered LABEL sim PARALLEL TIMEOUT 600 TARGETS orbitmq_sim_run
  COMMAND orbitmq_sim_run --ordered --seeds 1..6)
set(pop_seeds 1..12)
if(ORBITMQ_SANITIZE)
  set(pop_seeds 1..2)
endif()
orbitmq_script_test(NAME sim_pop LABEL sim PARALLEL TIMEOUT 1200 TARGETS orbitmq_sim_run
  COMMAND orbitmq_sim_run --pop --seeds ${pop_seeds})
set(quorum_seeds 1..48)
if(ORBITMQ_SANITIZE)
  set(quorum_seeds 1..12)
endif()
orbitmq_script_test(NAME sim_quorum LABEL sim PARALLEL TIMEOUT 1200 TARGETS orbitmq_sim_run
  COMMAND orbitmq_sim_run --quorum --seeds ${quorum_seeds})
set(failover_seeds 1..36)
if(ORBITMQ_SANITIZE)
  set(failover_seeds 1..4)
endif()
orbitmq_script_test(NAME sim_failover LABEL sim PARALLEL TIMEOUT 1200 TARGETS orbitmq_sim_run
  COMMAND orbitmq_sim_run --failover --seeds ${failover_seeds})
set(repair_seeds 6..23)
if(ORBITMQ_SANITIZE)
  set(repair_seeds 6..11)
endif()
orbitmq_script_test(NAME sim_repairs LABEL sim PARALLEL TIMEOUT 1200 TARGETS orbitmq_sim_run
  COMMAND orbitmq_sim_run --repairs --seeds ${repair_seeds})
set(feature_seeds 1..14)
set(secured_seeds 15..18)
if(ORBITMQ_SANITIZE)
  set(feature_seeds 1..1)
  set(secured_seeds 2..2)
endif()
orbitmq_script_test(NAME sim_secured LABEL sim PARALLEL TIMEOUT 1200 TARGETS orbitmq_sim_run
  COMMAND orbitmq_sim_run --secured --seeds ${secured_seeds})
orbitmq_script_test(NAME sim_features LABEL sim PARALLEL TIMEOUT 1200 TARGETS orbitmq_sim_run
  COMMAND orbitmq_sim_run --features --seeds ${feature_seeds})
set(group_seeds 1..4)
if(ORBITMQ_SANITIZE)
  set(group_seeds 1..1)
endif()
orbitmq_script_test(NAME sim_groups LABEL sim PARALLEL TIMEOUT 1200 TARGETS orbitmq_sim_run
  COMMAND orbitmq_sim_run --groups --seeds ${group_seeds})
orbitmq_script_test(NAME sim_leases LABEL sim PARALLEL TIMEOUT 1200 TARGETS orbitmq_sim_run
  COMMAND orbitmq_sim_run --leases --seeds ${group_seeds})
# These seeds begin with a partition, full disks, old table files and a reset of the controllers.
set(user_seeds 4,9,11,14)
if(ORBITMQ_SANITIZE)
  set(user_seeds 14)
endif()
orbitmq_script_test(NAME sim_users LABEL sim PARALLEL TIMEOUT 1200 TARGETS orbitmq_sim_run
  COMMAND orbitmq_sim_run --users --more-seeds ${user_seeds})
orbitmq_script_test(NAME sim_upgrade LABEL sim PARALLEL TIMEOUT 1200 TARGETS orbitmq_sim_run
  COMMAND orbitmq_sim_run --upgrade --seeds ${group_seeds})
# These seeds cover each episode, access control, a single broker and two replica groups. Seed 3043 crashes a
# broker right after a forced deletion.
set(tiered_seeds 1..6)
if(ORBITMQ_SANITIZE)
  set(tiered_seeds 1..1)
endif()
orbitmq_script_test(NAME sim_tiered LABEL sim PARALLEL TIMEOUT 1200 TARGETS orbitmq_sim_run
  COMMAND orbitmq_sim_run --tiered --seeds ${tiered_seeds} --more-seeds 3043)
# These seeds cover each episode, a single broker and two replica groups.
set(lite_seeds 1..7)
if(ORBITMQ_SANITIZE)
  set(lite_seeds 1..1)
endif()
orbitmq_script_test(NAME sim_lite LABEL sim PARALLEL TIMEOUT 1200 TARGETS orbitmq_sim_run
  COMMAND orbitmq_sim_run --lite --seeds ${lite_seeds})
# Any ten consecutive seeds begin with each episode once.
set(delivery_seeds 1..30)
if(ORBITMQ_SANITIZE)
  set(delivery_seeds 1..4)
endif()
orbitmq_script_test(NAME sim_delivery LABEL sim PARALLEL TIMEOUT 1200 TARGETS orbitmq_sim_run
  COMMAND orbitmq_sim_run --delivery --seeds ${delivery_seeds} --more-seeds 31439)
orbitmq_script_test(NAME sim_deterministic LABEL sim PARALLEL TIMEOUT 600 TARGETS orbitmq_sim_run
  COMMAND orbitmq_sim_run --seed 3 --repeat)
orbitmq_script_test(NAME sim_seed_campaign LABEL sim PARALLEL TARGETS orbitmq_sim_run
  COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/seed_campaign_test.py"
    $<TARGET_FILE:orbitmq_sim_run>)

# These seeds must catch every injected bug.
if(ORBITMQ_INJECTED_BUGS)
  # These runs need only the checkers' verdict, and take half as long without AddressSanitizer's heap checks.
  string(JOIN ":" unchecked_heap malloc_context_size=0 quarantine_size_mb=0 thread_local_quarantine_size_kb=0
    poison_heap=0 detect_leaks=0 replace_intrin=0 intercept_memcmp=0 allocator_release_to_os_interval_ms=-1)
  foreach(shard RANGE 1)
    orbitmq_script_test(NAME sim_injected_${shard} LABEL injected PARALLEL TIMEOUT 2000
      TARGETS orbitmq_sim_run COMMAND orbitmq_sim_run --seeds 1..200 --check-injected-bugs --shard ${shard}/2)
    set_tests_properties(sim_injected_${shard} PROPERTIES ENVIRONMENT "ASAN_OPTIONS=${unchecked_heap}")
  endforeach()
  orbitmq_script_test(NAME sim_injected_verdicts LABEL injected PARALLEL TARGETS orbitmq_sim_run
    COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/injected_verdicts_test.py"
      $<TARGET_FILE:orbitmq_sim_run>)
endif()
