# SPDX-License-Identifier: Apache-2.0
# The reference model of the store, and the workloads that drive it. Used by tests and campaigns.
orbitmq_module(NAME store_model
  SRCS
    bit_rot.cc
    faulty_files.cc
    io_error_run.cc
    power_loss_run.cc
    random_workload.cc
    store_history.cc
    store_oracle.cc
  DEPS store sim common)
target_link_libraries(orbitmq_store_model PUBLIC GTest::gtest)

orbitmq_test_program(NAME store_campaign SRCS store_campaign.cc DEPS store_model)
orbitmq_server_allocator(store_campaign)

orbitmq_test(NAME store_test
  SRCS
    descriptor_exhaustion_test.cc
    golden_store_test.cc
    log_role_test.cc
    message_store_test.cc
    resync_failure_test.cc
    resync_kill_test.cc
    store_format_test.cc
    store_model_test.cc
    store_parts_test.cc
    index/key_query_test.cc
    index/unreadable_index_test.cc
    lifecycle/corrupt_tail_test.cc
    lifecycle/deletion_rules_test.cc
    lifecycle/disk_state_test.cc
    lifecycle/expiry_clock_test.cc
    lifecycle/segment_closer_test.cc
    lifecycle/zeros_in_properties_test.cc
    lifecycle/full_disk_start_test.cc
    lifecycle/missing_log_test.cc
    lifecycle/recovery_test.cc
    lifecycle/retention_test.cc
    lifecycle/topic_command_test.cc
    lifecycle/topic_deletion_test.cc
    lifecycle/topic_expiry_test.cc
    lifecycle/unreadable_log_test.cc
    log/record_crc_test.cc
    queue/corrupt_unit_test.cc
    queue/many_queues_test.cc
    queue/queue_rebuild_test.cc
    read/cold_read_test.cc
    write/append_queue_test.cc
    write/block_preparer_test.cc
    write/padding_test.cc
    write/writeback_test.cc
  DEPS store store_model sim common golden temp_directory)

orbitmq_test(NAME replica_acks_test SRCS write/replica_acks_test.cc DEPS store common)

orbitmq_test(NAME store_threads_test
  SRCS store_threads_test.cc
  DEPS store remoting sim common temp_directory
  LABEL unit tsan)

orbitmq_test(NAME store_syscalls_test
  SRCS store_syscalls_test.cc
  DEPS syscall_faults store store_model sim common temp_directory)

# Crash images taken after disk operations. Each seed counts as one case.
set(power_loss_images 1700)
if(ORBITMQ_SANITIZE)
  set(power_loss_images 300)
endif()
foreach(flush sync async)
  orbitmq_script_test(NAME store_power_loss_${flush} LABEL sim PARALLEL TIMEOUT 600 TARGETS store_campaign
    COMMAND store_campaign power-loss --flush ${flush} --images ${power_loss_images})
endforeach()

# Injects an error at every few file system calls of a run; the disk-errors campaign covers all calls. Each
# kind of error counts as one case.
set(error_stride 3)
if(ORBITMQ_SANITIZE)
  set(error_stride 7)
endif()
foreach(flush sync async)
  orbitmq_script_test(NAME store_errors_${flush} LABEL sim PARALLEL TIMEOUT 600 TARGETS store_campaign
    COMMAND store_campaign errors --flush ${flush} --every ${error_stride})
endforeach()

# Corrupts every kind of store file. Each kind counts as one case.
set(bit_rot_count 6000)
if(ORBITMQ_SANITIZE)
  set(bit_rot_count 1000)
endif()
orbitmq_script_test(NAME store_bit_rot LABEL sim PARALLEL TIMEOUT 600 TARGETS store_campaign
  COMMAND store_campaign bit-rot --count ${bit_rot_count})
orbitmq_test(NAME archive_test
  SRCS archive/corruption_test.cc archive/format_test.cc archive/later_uploads_test.cc
    archive/lifecycle_test.cc archive/reads_test.cc archive/replicas_test.cc archive/requests_test.cc
    archive/transactions_test.cc
    ../broker/broker_fixture.cc
  DEPS sim_nodes broker namesrv sim remoting protocol store common golden)
