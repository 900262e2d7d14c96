// SPDX-License-Identifier: Apache-2.0
// The options for retention and disk space, and the rules that the store derives from them.
#include <utility>

#include "broker/config/option_rows.h"

namespace orbitmq::broker {
namespace {

using B = BrokerOptions;

// The default ratios then reject sends below 2 GiB of free space, which is two log segments.
constexpr int64_t kDefaultDiskRatioBase = int64_t{20} << 30;

}  // namespace

void AddRetentionOptions(BrokerRows& rows) {
  rows.insert(
      rows.end(),
      {IntOption<&B::file_reserved_time>(
           "fileReservedTime", {0, 1'000'000}, Reload::kYes,
           "Message retention time, in hours. Unless it is set, dead letters and messages that a group with "
           "offsets has not read stay longer, until the disk is short of space."),
       MillisOption<&B::clock_jump_delay>("clockJumpDelay", {0, 86'400'000}, Reload::kYes,
                                          "Time for which expiry ignores a forward jump of the clock, or the "
                                          "broker's downtime, in milliseconds."),
       IntOption<&B::retention_bytes>(
           "retentionBytes", {0}, Reload::kYes,
           "Commit log size to retain, in bytes. Segments entirely older than this much data are deleted "
           "regardless of fileReservedTime and deleteWhen. 0 disables the limit."),
       TextOption<&B::tiered_store_url>("tieredStoreUrl", Reload::kNo,
                                        "Bucket for tiered storage, as s3://BUCKET/PREFIX. All replicas of a "
                                        "group need the same value. Empty disables tiered storage."),
       IntOption<&B::tiered_store_file_reserved_time>(
           "tieredStoreFileReservedTime", {0, 1'000'000}, Reload::kYes,
           "Retention time in tiered storage for topics without reserve.time, in hours. fileReservedTime "
           "applies if it is longer."),
       IntOption<&B::tiered_store_delete_delay>(
           "tieredStoreDeleteDelay", {0, 1'000'000}, Reload::kYes,
           "Time for which objects stay in the bucket after their messages have expired or been deleted, in "
           "hours. A backup of up to this age finds its whole archive."),
       IntOption<&B::tiered_store_cache_bytes>(
           "tieredStoreCacheBytes", {1 << 20, int64_t{1} << 40}, Reload::kNo,
           "Memory for messages that were downloaded from tiered storage, in bytes."),
       TextOption<&B::delete_when>(
           "deleteWhen", Reload::kYes,
           "Hours of the day during which expired segments are deleted, separated by ';'."),
       ClampedAsInApache({10, 95}, IntOption<&B::disk_max_used_space_ratio>(
                                       "diskMaxUsedSpaceRatio", {10, 95}, Reload::kYes,
                                       "Disk usage, in percent, above which expired segments are "
                                       "deleted without waiting for deleteWhen. See diskRatioBaseBytes.")),
       ClampedAsInApache({30, 85}, IntOption<&B::disk_space_clean_forcibly_ratio>(
                                       "diskSpaceCleanForciblyRatio", {10, 100}, Reload::kNo,
                                       "Disk usage, in percent, above which the oldest "
                                       "segments are deleted even if they have not expired. Setting it turns "
                                       "cleanFileForciblyEnable on.")),
       BoolOption<&B::clean_file_forcibly_enable>(
           "cleanFileForciblyEnable", Reload::kYes,
           "Whether unexpired segments may be deleted above diskSpaceCleanForciblyRatio. If false, the "
           "broker keeps them and rejects sends when the disk fills up. The default is true if that ratio is "
           "set."),
       ClampedAsInApache(
           {35, 90},
           IntOption<&B::disk_space_warning_level_ratio>(
               "diskSpaceWarningLevelRatio", {10, 100}, Reload::kNo,
               "Disk usage, in percent, above which the broker rejects sends. See diskRatioBaseBytes.")),
       IntOption<&B::disk_ratio_base_bytes>(
           "diskRatioBaseBytes", {0, int64_t{1} << 50}, Reload::kNo,
           "If not 0, the three disk ratios refer only to the last this many bytes of a larger disk, which "
           "makes them limits on free space. The default is 20 GiB, or 0 if one of the ratios is set."),
       IntOption<&B::initial_format_level>(
           "initialFormatLevel", {1, 3}, Reload::kNo,
           "Format level of a broker that starts on an empty directory, unless it joins servers with a lower "
           "one. Use 1 if Apache's broker may replicate or open the store. It has no effect afterwards.")});
}

void ResolveDiskOptions(BrokerOptions& options) {
  const auto written = [&options](std::string_view key) { return options.written.contains(key); };
  if (written("diskSpaceCleanForciblyRatio") && !written("cleanFileForciblyEnable"))
    options.clean_file_forcibly_enable = true;
  // A broker often shares its disk, possibly a large and nearly full one, with other programs.
  const bool has_limit = written("diskSpaceCleanForciblyRatio") || written("diskMaxUsedSpaceRatio") ||
                         written("diskSpaceWarningLevelRatio") || written("diskRatioBaseBytes");
  if (!has_limit && options.disk_ratio_base_bytes == 0) options.disk_ratio_base_bytes = kDefaultDiskRatioBase;
}

bool KeepsUnread(const BrokerOptions& options) {
  return !options.written.contains("fileReservedTime") &&
         (options.tiered_store_url.empty() || !options.written.contains("tieredStoreFileReservedTime"));
}

void SetRetentionOptions(const BrokerOptions& options, store::StoreOptions& store) {
  store.retention = std::chrono::hours(options.file_reserved_time);
  store.retention_bytes = options.retention_bytes;
  store.delete_when = options.delete_when;
  store.keep_unread = KeepsUnread(options);
  store.clock_jump_delay = options.clock_jump_delay;
  store.close_old_segments = true;
  store.disk_ratio_max = options.disk_max_used_space_ratio / 100.0;
  store.disk_ratio_reject = options.disk_space_warning_level_ratio / 100.0;
  store.disk_ratio_force = options.disk_space_clean_forcibly_ratio / 100.0;
  store.disk_ratio_base_bytes = options.disk_ratio_base_bytes;
  store.delete_unexpired = options.clean_file_forcibly_enable;
  store.keep_room_for_copies = !options.written.contains("diskSpaceWarningLevelRatio");
}

Result<store::RetentionRules> ToRetentionRules(const BrokerOptions& options) {
  auto hours = store::ParseDeleteHours(options.delete_when);
  if (!hours.ok()) return hours.status();
  return store::RetentionRules{.retention = std::chrono::hours(options.file_reserved_time),
                               .delete_hours = *std::move(hours),
                               .disk_ratio_max = options.disk_max_used_space_ratio / 100.0,
                               .retention_bytes = options.retention_bytes,
                               .delete_unexpired = options.clean_file_forcibly_enable,
                               .keep_unread = KeepsUnread(options),
                               .clock_jump_delay = options.clock_jump_delay};
}

}  // namespace orbitmq::broker
