// SPDX-License-Identifier: Apache-2.0
#include "broker/replication/second_copy.h"

#include <string>
#include <utility>

#include "common/base/strings.h"
#include "common/env/file_system.h"
#include "store/api/store_files.h"

namespace orbitmq::broker {
namespace {

constexpr std::string_view kSecondCopyRemoved = "removed";
constexpr uint64_t kSecondCopyFileBytesMax = 16;

std::string SecondCopyPath(const BrokerOptions& options) {
  return store::PathOf(options.store_path_root_dir, store::StoreFile::kSecondCopy);
}

Status SaveSecondCopy(FileSystem& files, const BrokerOptions& options) {
  return WriteFileAtomically(files, SecondCopyPath(options),
                             options.second_copy == SecondCopy::kNone ? kSecondCopyRemoved : "needed");
}

}  // namespace

SecondCopy LoadSecondCopy(FileSystem& files, const BrokerOptions& options) {
  const auto saved = ReadFileOrBackup(files, SecondCopyPath(options), kSecondCopyFileBytesMax);
  bool needed = !saved.ok() || *saved != kSecondCopyRemoved;
  if (saved.status().code() == StatusCode::kNotFound) {
    // The store may be older than that file. Any other role may have lost its slave long ago without harm.
    needed = options.written.contains("brokerRole") && options.broker_role == BrokerRole::kSyncMaster &&
             !options.enable_controller_mode &&
             files.Exists(store::PathOf(options.store_path_root_dir, store::StoreFile::kReplicated));
  }
  return needed ? SecondCopy::kKnownToBroker : SecondCopy::kNone;
}

void SetSecondCopy(const SecondCopyHolders& holders, SecondCopy state) {
  BrokerOptions options = *holders.options.Get();
  const SecondCopy before = std::exchange(options.second_copy, state);
  if (before == state) return;
  Logger& log = holders.env.log();
  if (const Status saved = SaveSecondCopy(holders.env.files(), options); !saved.ok()) {
    log.Warn("cannot save whether the replica group has a second copy; a restart undoes the change",
             {{"status", saved.ToString()}});
  }
  holders.store.replication().SetAckPolicy(ToAckPolicy(options));
  holders.options.Set(std::move(options));
  if (state == SecondCopy::kNone) log.Info("the second replica was removed; by default, sends need one copy");
  if (before == SecondCopy::kNone)
    log.Info("the group has a second replica; by default, sends need two copies");
}

void ForgetSecondCopy(const SecondCopyHolders& holders, const HaStatus& ha, std::string& remark) {
  const SecondCopy known = holders.options.Get()->second_copy;
  if (known == SecondCopy::kNone || !ha.master) return;
  if (known == SecondCopy::kKnownToBroker && ha.in_sync_count == 1)
    return SetSecondCopy(holders, SecondCopy::kNone);
  StrAppend(remark, remark.empty() || remark.ends_with("; ") ? "" : "; ",
            "the second replica was not removed: ",
            known == SecondCopy::kKnownToBroker ? "stop the slave, then repeat this command"
                                                : "use mqadmin cleanBrokerMetadata");
}

std::string TooFewReplicasRemedy(const BrokerOptions& options, std::string_view address) {
  const std::string update = StrCat("mqadmin updateBrokerConfig -b ", ShellWord(address), " -k ");
  constexpr std::string_view kStart = "Start the missing replica; if it is running, see mqadmin doctor. ";
  if (options.min_in_sync_replicas > 1)
    return StrCat(kStart, "To accept fewer copies, lower minInSyncReplicas");
  if (ToAckPolicy(options).in_sync_min > MinInSyncReplicas(options) ||
      (options.in_sync_replicas > 1 && !options.enable_controller_mode)) {
    return StrCat(kStart, "To accept fewer copies, lower inSyncReplicas");
  }
  return StrCat(kStart, "If it is gone for good, ",
                options.second_copy == SecondCopy::kKnownToControllers
                    ? std::string("remove it with mqadmin cleanBrokerMetadata")
                    : StrCat("run: ", update, "totalReplicas -v 1"));
}

}  // namespace orbitmq::broker
