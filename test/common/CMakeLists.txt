# SPDX-License-Identifier: Apache-2.0
# A temporary directory, also for the tests of other modules: DEPS temp_directory.
add_library(orbitmq_temp_directory STATIC temp_directory.cc)
target_link_libraries(orbitmq_temp_directory PUBLIC orbitmq_flags orbitmq_common)

# Wraps the system calls of common/env/posix_file_system for fault injection.
add_library(orbitmq_syscall_faults STATIC syscall_faults.cc)
target_link_libraries(orbitmq_syscall_faults PUBLIC orbitmq_flags orbitmq_common)
foreach(call openat fstat stat fstatat pread pwritev fdatasync fsync syncfs ftruncate fallocate lseek mmap
    unlinkat renameat mkdirat readdir statvfs fcntl)
  target_link_options(orbitmq_syscall_faults INTERFACE "LINKER:--wrap=${call}")
endforeach()

orbitmq_test(NAME posix_errors_test
  SRCS env/posix_errors_test.cc
  DEPS syscall_faults common temp_directory)

orbitmq_test(
  NAME common_test
  SRCS
    base/base64_test.cc
    base/bounds_test.cc
    base/bytes_test.cc
    base/endpoint_test.cc
    base/status_test.cc
    base/strings_test.cc
    base/task_test.cc
    base/time_text_test.cc
    config/config_test.cc
    env/async_test.cc
    env/fair_queue_test.cc
    env/lifetime_test.cc
    env/log_test.cc
    env/posix_file_system_test.cc
    env/coalesced_task_test.cc
    env/file_with_backup_test.cc
    env/wake_batch_test.cc
    filter/tag_filter_test.cc
    limits/shared_limit_test.cc
    message/compression_test.cc
    message/golden_record_test.cc
    message/message_codec_test.cc
    message/message_id_test.cc
    message/message_properties_test.cc
    message/names_test.cc
    metrics/metrics_test.cc
    process/cpu_quota_test.cc
    process/file_logger_test.cc
    process/mapping_faults_test.cc
    process/serving_test.cc
  DEPS common process golden temp_directory
  LABEL unit asan tsan)

orbitmq_test(NAME sql_filter_test SRCS filter/sql_filter_test.cc DEPS common LABEL unit asan)
orbitmq_test(NAME allocation_test SRCS message/allocation_test.cc DEPS common)
