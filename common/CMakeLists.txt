# SPDX-License-Identifier: Apache-2.0
if(WIN32)
  set(system_sources env/windows_file_system.cc env/windows_platform.cc env/windows_text.cc)
else()
  set(system_sources env/platform.cc env/posix_file_system.cc env/posix_paths.cc)
endif()
orbitmq_module(
  NAME common
  SRCS
    base/base64.cc
    base/check.cc
    base/crc32.cc
    base/endpoint.cc
    base/java_hash.cc
    base/md5.cc
    base/memory_budget.cc
    base/reason.cc
    base/release.cc
    base/status.cc
    base/strings.cc
    base/terminal_text.cc
    base/time_text.cc
    base/utf8.cc
    config/config.cc
    config/config_file.cc
    config/option_changes.cc
    config/config_render.cc
    config/text_file.cc
    env/file_system.cc
    env/log.cc
    ${system_sources}
    env/coalesced_task.cc
    env/file_with_backup.cc
    env/format_level.cc
    env/exhausted_resource.cc
    env/fair_queue.cc
    env/time_zone.cc
    env/wake_batch.cc
    filter/message_filter.cc
    filter/sql_filter.cc
    filter/sql_parser.cc
    filter/subscription.cc
    filter/suspicious_tag.cc
    filter/tag_filter.cc
    limits/limit_registry.cc
    limits/limit_table.cc
    limits/shared_limit.cc
    message/allocation.cc
    message/compression.cc
    message/delay_levels.cc
    message/lite_topic.cc
    message/message_codec.cc
    message/consume_failure.cc
    message/message_id.cc
    message/message_properties.cc
    message/names.cc
    message/recall_handle.cc
    metrics/exposition.cc
    metrics/metrics.cc
  LIBS OpenSSL::Crypto ZLIB::ZLIB PkgConfig::ORBITMQ_LZ4 PkgConfig::ORBITMQ_ZSTD PkgConfig::ORBITMQ_DEFLATE
    ${ORBITMQ_SYSTEM_LIBRARIES})
target_compile_definitions(orbitmq_common PRIVATE ORBITMQ_RELEASE="${PROJECT_VERSION}")
