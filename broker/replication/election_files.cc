// SPDX-License-Identifier: Apache-2.0
#include "broker/replication/election_files.h"

#include <algorithm>
#include <utility>

#include "common/base/limits.h"
#include "common/base/strings.h"
#include "common/env/file_with_backup.h"
#include "store/api/store_files.h"

namespace orbitmq::broker {

ElectionFiles::ElectionFiles(Env& env, const BrokerOptions& options)
    : env_(env),
      id_path_(store::PathOf(options.store_path_root_dir, store::StoreFile::kBrokerIdentity,
                             options.store_path_broker_identity)),
      history_path_(store::PathOf(options.store_path_root_dir, store::StoreFile::kEpochHistory,
                                  options.store_path_epoch_file)),
      confirmed_path_(store::PathOf(options.store_path_root_dir, store::StoreFile::kConfirmedOffset)),
      id_prefix_(StrCat(options.broker_cluster_name, "#", options.broker_name, "#")) {}

Status ElectionFiles::CheckMode(Env& env, const BrokerOptions& options) {
  const ElectionFiles files(env, options);
  if (options.enable_controller_mode || !env.files().Exists(files.history_path_)) return {};
  // Records written now would later be mistaken for those of the last elected master.
  return {
      StatusCode::kInvalidArgument,
      StrCat("enableControllerMode: is false, but this store belongs to a replica group that is managed by a "
             "controller. Set it to true. To stop using the controller permanently, set brokerId=0 on the "
             "most recently elected master, since the other brokers may lack messages, and remove ",
             files.history_path_, "* and ", files.id_path_, "* (see docs/operating/failover.md)")};
}

Result<std::unique_ptr<ElectionFiles>> ElectionFiles::Load(Env& env, const BrokerOptions& options) {
  if (!options.enable_controller_mode) return std::unique_ptr<ElectionFiles>();
  auto files = std::make_unique<ElectionFiles>(env, options);
  const auto version =
      LoadFileWithBackup(env.files(), env.log(), {files->history_path_, limits::kConfigFileBytesMax},
                         [&files](std::string_view text) {
                           auto history = EpochHistory::Parse(text);
                           if (history.ok()) files->history_.Set(*std::move(history));
                           return history.status();
                         });
  if (!version.ok()) return version.status();
  if (Status s = files->LoadId(); !s.ok()) return s;
  const bool is_new = *version == FileVersion::kNone;
  if (Status s = is_new ? Status() : files->LoadConfirmed(); !s.ok()) return s;
  if (is_new || options.accept_missing) {
    const Status s =
        files->ForgetId(is_new ? "the log has no epoch history" : "started with --accept-missing");
    if (!s.ok()) return s;
  }
  if (Status s = is_new ? files->SaveHistory({}) : Status(); !s.ok()) return s;
  return files;
}

Status ElectionFiles::LoadId() {
  // An operator who removes the file wants a new id, so the backup is ignored.
  if (!env_.files().Exists(id_path_)) return {};
  const auto text = ReadWholeFile(env_.files(), id_path_, limits::kConfigFileBytesMax);
  if (!text.ok()) return text.status();
  const std::string_view line = Trim(*text);
  const auto id =
      line.starts_with(id_prefix_) ? ParseInt<BrokerId>(line.substr(id_prefix_.size())) : std::nullopt;
  if (!id || *id <= 0) {
    return {
        StatusCode::kInvalidArgument,
        StrCat(id_path_, " contains '", Printable(line), "', but brokerClusterName and brokerName require '",
               id_prefix_,
               "ID'. Correct these options or, if the file is corrupt, remove it to join as a new replica")};
  }
  loaded_id_ = *id;
  return {};
}

Status ElectionFiles::LoadConfirmed() {
  if (!env_.files().Exists(confirmed_path_)) return {};
  const auto text = ReadWholeFile(env_.files(), confirmed_path_, limits::kConfigFileBytesMax);
  if (!text.ok()) return text.status();
  const auto offset = ParseInt<int64_t>(Trim(*text));
  if (!offset) return {StatusCode::kCorrupt, StrCat(confirmed_path_, " contains no log offset; remove it")};
  saved_confirmed_.store(*offset);
  return {};
}

LogOffset ElectionFiles::Confirmed(const store::MessageStore& store) const {
  const store::Watermarks watermarks = store.watermarks();
  return std::min(std::max(watermarks.confirmed, LogOffset{saved_confirmed_.load()}), watermarks.appended);
}

Status ElectionFiles::SaveConfirmed(const store::MessageStore& store) {
  const MutexLock lock(saving_confirmed_);
  const int64_t offset = Confirmed(store).value;
  if (offset == saved_confirmed_.load()) return {};
  if (Status s = WriteFileAtomically(env_.files(), confirmed_path_, StrCat(offset, "\n")); !s.ok()) return s;
  saved_confirmed_.store(offset);
  return {};
}

Status ElectionFiles::LowerConfirmed(const store::MessageStore& store) {
  return Confirmed(store).value < saved_confirmed_.load() ? SaveConfirmed(store) : Status();
}

Status ElectionFiles::ForgetId(std::string_view why) {
  if (loaded_id_ == 0) return {};
  env_.log().Warn("this broker may have lost messages; discarding its id and joining as a new replica",
                  {{"id", std::exchange(loaded_id_, 0)}, {"reason", why}});
  if (Status s = env_.files().Remove(id_path_); !s.ok()) return s;
  return env_.files().SyncDirectory(DirectoryOf(id_path_));
}

Status ElectionFiles::SaveId(BrokerId id) {
  return WriteFileAtomically(env_.files(), id_path_, StrCat(id_prefix_, id));
}

Status ElectionFiles::SaveHistory(EpochHistory history) {
  if (Status s = WriteFileAtomically(env_.files(), history_path_, history.Text()); !s.ok()) return s;
  history_.Set(std::move(history));
  return {};
}

}  // namespace orbitmq::broker
