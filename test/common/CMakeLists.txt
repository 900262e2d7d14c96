# SPDX-License-Identifier: Apache-2.0
# A directory for tests of other folders too: DEPS temp_directory.
add_library(orbitmq_temp_directory STATIC temp_directory.cc)
target_link_libraries(orbitmq_temp_directory PUBLIC orbitmq_flags orbitmq_common)

# What stands between common/posix_file_system and the C library in programs that link it.
add_library(orbitmq_syscall_faults STATIC syscall_faults.cc)
target_link_libraries(orbitmq_syscall_faults PUBLIC orbitmq_flags orbitmq_common)
foreach(call open fstat stat fstatat pread pwritev fdatasync fsync syncfs ftruncate fallocate lseek mmap msync
    unlink rmdir rename mkdir opendir readdir statvfs fcntl)
  target_link_options(orbitmq_syscall_faults INTERFACE "LINKER:--wrap=${call}")
endforeach()

orbitmq_test(NAME posix_errors_test
  SRCS posix_errors_test.cc
  DEPS syscall_faults common temp_directory)

orbitmq_test(
  NAME common_test
  SRCS
    bounds_test.cc
    bytes_test.cc
    compression_test.cc
    config_test.cc
    endpoint_test.cc
    file_logger_test.cc
    golden_record_test.cc
    lifetime_test.cc
    log_test.cc
    message_codec_test.cc
    message_id_test.cc
    message_properties_test.cc
    metrics_test.cc
    names_test.cc
    posix_file_system_test.cc
    pulse_test.cc
    replaced_file_test.cc
    serving_test.cc
    status_test.cc
    strings_test.cc
    time_text_test.cc
    tag_filter_test.cc
    task_test.cc
    wake_batch_test.cc
    cpu_quota_test.cc
  DEPS common process golden temp_directory
  LABEL unit tsan)

orbitmq_test(NAME sql_filter_test SRCS sql_filter_test.cc DEPS common)
orbitmq_test(NAME allocation_test SRCS allocation_test.cc DEPS common)
