// SPDX-License-Identifier: Apache-2.0
#include "broker/config/level_defaults.h"

#include <algorithm>
#include <string>

#include "remoting/protocol/bodies/topics/lite_topics.h"
#include "store/api/store_files.h"

namespace orbitmq::broker {
namespace {

// topics.json is no sign of earlier use, because it is a way to give a new broker its topics.
bool IsUnused(FileSystem& files, const BrokerOptions& options) {
  using enum store::StoreFile;
  for (const auto file : {kFormatLevel, kGroups, kConsumerOffsets, kLightQueueOffsets}) {
    if (files.Exists(store::PathOf(options.store_path_root_dir, file))) return false;
  }
  const Result<bool> has_log = HasCommitLog(files, options);
  return has_log.ok() && !*has_log;
}

}  // namespace

Result<std::shared_ptr<FormatLevel>> PrepareFormatLevel(Env& env, BrokerOptions& options) {
  const std::string path = store::PathOf(options.store_path_root_dir, store::StoreFile::kFormatLevel);
  const Result<int32_t> stored = ReadFormatLevel(env.files(), path, env.identity().release);
  if (!stored.ok()) return stored.status();
  options.started_empty = IsUnused(env.files(), options);
  auto level = std::make_shared<FormatLevel>(env, path);
  if (!options.lmq_follows_level) return level;
  options.enable_lmq = std::max(*stored, StartupLevelOf(options)) >= proto::kLiteFormatLevel;
  options.enable_multi_dispatch = options.enable_lmq;
  options.level_enables_lmq = [level] { return level->active() >= proto::kLiteFormatLevel; };
  return level;
}

int32_t StartupLevelOf(const BrokerOptions& options) {
  const bool alone =
      options.serves_alone && options.broker_role != BrokerRole::kSlave && !options.enable_controller_mode;
  return alone && options.started_empty ? options.initial_format_level : kBaseFormatLevel;
}

BrokerOptions WithLevelDefaults(BrokerOptions options) {
  options.enable_lmq = options.enable_multi_dispatch = options.HasLightQueues();
  return options;
}

}  // namespace orbitmq::broker
