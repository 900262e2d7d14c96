// SPDX-License-Identifier: Apache-2.0
#include "broker/config/restart_check.h"

#include <algorithm>
#include <chrono>
#include <string>
#include <utility>

#include "broker/config/advertised_address.h"
#include "common/base/strings.h"
#include "common/message/message_codec.h"
#include "store/api/disk_state.h"

namespace orbitmq::broker {
namespace {

// Forced cleaning holds a disk just below this usage. Apache's broker deletes up to ten segments per batch.
constexpr double kForcedCleaningRatio = 0.85;
constexpr int64_t kSegmentsPerDeletion = 10;

// A segment has its full size from the start, and is a hole behind its last record.
int64_t WrittenBytesOf(File& segment, uint64_t size) {
  uint64_t low = 0;
  for (uint64_t high = size; low < high;) {
    const uint64_t middle = low + (high - low) / 2;
    const auto data = segment.SeekData(middle);
    if (data.ok() && data->has_value()) {
      low = middle + 1;
    } else {
      high = middle;
    }
  }
  return static_cast<int64_t>(low);
}

// The broker lives on forced cleaning if it has deleted unexpired messages on a nearly full disk, and if the
// log would outgrow that disk at its present rate before the oldest message expires.
std::optional<net::RestartObstacle> CheckDisk(const BrokerOptions& options, const LogExtent& log,
                                              WallTime now) {
  const store::StoreOptions store = ToStoreOptions(options);
  // A written key is the operator's decision.
  if (store.delete_unexpired || options.written.contains("cleanFileForciblyEnable")) return std::nullopt;
  const store::DiskState disk = store::JudgeDisk(store::DiskLimits(store), log.disk, log.end - log.begin);
  if (disk.full && log.disk.used_ratio() <= store.disk_ratio_reject) {
    return net::RestartObstacle{
        StrCat("it would reject sends, because without forced cleaning it needs ", disk.reserve_bytes,
               " free bytes, and its disk has ", log.disk.free_bytes),
        "add disk space, or add cleanFileForciblyEnable=true to delete unexpired messages instead"};
  }
  if (!options.tiered_store_url.empty()) return std::nullopt;  // Archived segments are deleted in any case.
  const Duration age = std::max<Duration>(now - log.oldest, std::chrono::seconds(1));
  const auto free_bytes = static_cast<double>(log.disk.free_bytes);
  const double cleaned_free_bytes = (1 - kForcedCleaningRatio) * static_cast<double>(log.disk.total_bytes) +
                                    static_cast<double>(kSegmentsPerDeletion * store.segment_bytes);
  if (log.begin == 0 || age >= store.retention || free_bytes > cleaned_free_bytes) return std::nullopt;
  const auto bytes = static_cast<double>(log.end - log.begin);
  double needed = bytes * (std::chrono::duration<double>(store.retention) / age);
  if (store.retention_bytes > 0) needed = std::min(needed, static_cast<double>(store.retention_bytes));
  if (needed - bytes <= free_bytes - static_cast<double>(disk.reserve_bytes)) return std::nullopt;
  return net::RestartObstacle{
      StrCat("it would come to reject sends, because it lives on forced cleaning: its disk is ",
             static_cast<int>(100 * log.disk.used_ratio()), "% full with the messages of ",
             std::chrono::duration_cast<std::chrono::hours>(age).count(), " h, but it would keep them for ",
             options.file_reserved_time, " h"),
      "add cleanFileForciblyEnable=true to keep deleting unexpired messages, or lower fileReservedTime, or "
      "add disk space"};
}

std::vector<Endpoint> EndpointsIn(const std::string& list) {
  auto endpoints = ParseEndpoints(list);
  return endpoints.ok() ? *std::move(endpoints) : std::vector<Endpoint>();
}

}  // namespace

std::optional<LogExtent> ReadLogExtent(FileSystem& files, const BrokerOptions& options) {
  const std::string directory = CommitLogDirectory(options);
  const auto listed = files.List(directory);
  const auto disk = files.Space(directory);
  if (!listed.ok() || !disk.ok() || disk->total_bytes == 0) return std::nullopt;
  std::optional<LogExtent> log;
  for (const DirEntry& entry : *listed) {
    const auto begin = ParseInt<int64_t>(entry.name);
    if (!begin) continue;
    const auto segment = files.Open(StrCat(directory, "/", entry.name), OpenMode::kReadOnly);
    std::string bytes(kRecordHeadBytes, '\0');
    // It may have just been deleted, or have been created in advance.
    const auto head =
        segment.ok() && (*segment)->ReadAt(0, bytes).ok() ? ReadRecordHead(bytes) : std::nullopt;
    if (!head) continue;
    if (!log) log = LogExtent{.begin = *begin, .oldest = head->store_time, .disk = *disk};
    log->end = *begin + WrittenBytesOf(**segment, entry.size);
  }
  return log;
}

std::vector<net::RestartObstacle> FindRestartObstacles(Env& env, BrokerOptions options,
                                                       const net::Predecessor& running,
                                                       const std::optional<LogExtent>& log) {
  const std::string written_bind_address = options.bind_address;
  if (Status valid = ResolveDefaults(env.identity(), options); !valid.ok())
    return {net::FailureToStart(valid)};
  const Endpoint advertised = AdvertisedEndpoint(options, static_cast<uint16_t>(options.listen_port));
  net::Successor next{
      .server = ExposureOf(options),
      .peers = EndpointsIn(options.enable_controller_mode ? options.controller_addr : ""),
      .namesrvs = EndpointsIn(options.namesrv_addr),
      .cluster = options.broker_cluster_name,
      .own_addresses = {advertised.ToString(), Endpoint{env.identity().ip, advertised.port}.ToString()},
      .embedded_namesrv = options.embedded_namesrv_addr};
  next.server.bind_address = written_bind_address;
  std::vector<net::RestartObstacle> obstacles = net::FindRestartObstacles(env, next, running);
  if (auto full = log ? CheckDisk(options, *log, env.clock().Wall()) : std::nullopt)
    obstacles.push_back(*std::move(full));
  return obstacles;
}

net::RunningBrokerFindings AskRunningBroker(Env& env, BrokerOptions options,
                                            const net::Predecessor& running) {
  if (!ResolveDefaults(env.identity(), options).ok()) return {};
  return net::AskRunningBroker(env, ExposureOf(options), running);
}

}  // namespace orbitmq::broker
