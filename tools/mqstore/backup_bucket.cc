// SPDX-License-Identifier: Apache-2.0
#include "tools/mqstore/backup_bucket.h"

#include <algorithm>
#include <cstdint>
#include <deque>
#include <map>
#include <string_view>
#include <utility>
#include <vector>

#include "common/base/strings.h"
#include "tools/mqstore/blocking_object_store.h"

namespace orbitmq::tools {
namespace {

constexpr size_t kBucketRequestsInFlight = 8;
constexpr int64_t kBucketReadBytes = 16 << 20;
constexpr int64_t kLeaseRenewalMs = 60'000;
// Exceeds the renewal interval by more than the deadline of a deletion.
constexpr int64_t kLeaseMs = 5 * 60'000;

class BackupBucket final : public BackupMedium {
 public:
  BackupBucket(Env& env, std::unique_ptr<ObjectStore> store, BackupBucketOptions options)
      : env_(env),
        options_(std::move(options)),
        owned_(std::move(store)),
        store_(*owned_),
        run_(StrCat("-", env.NewRandom("backup lease").Next())) {}

  ~BackupBucket() override {
    // A failed deletion may still take effect, so the lease must then run out by itself.
    if (!lease_.empty() && !removing_) (void)store_.Delete(lease_);
  }

  Status Open() {
    const auto owner = store_.Get("owner", {.bytes = 1024});
    if (!owner.ok() && owner.status().code() != StatusCode::kNotFound) return owner.status();
    if (!owner.ok() && options_.use != BackupUse::kCreate) {
      // A copy of a backup directory has no owner.
      const auto manifests = List("manifests");
      if (!manifests.ok()) return manifests.status();
      if (manifests->empty())
        return {StatusCode::kNotFound, options_.name + " is not a prefix that mqstore backup created"};
    }
    if (options_.use == BackupUse::kList || options_.use == BackupUse::kRead) return {};
    const std::string& host = env_.identity().host_name;
    const bool foreign = owner.ok() && Trim(owner->view()) != host;
    if (foreign && !options_.take_over) {
      return {StatusCode::kPermissionDenied,
              StrCat("only the host ", Printable(Trim(owner->view())), " may write ", options_.name,
                     "; use another prefix, or stop that host's backups and pass --take-over")};
    }
    // Looking first keeps a command that must fail anyway from disturbing the holder's renewal.
    if (Status s = CheckLeases(""); !s.ok()) return s;
    if (Status s = RenewLease(); !s.ok()) return s;
    if (foreign || !owner.ok()) {
      if (Status s = store_.Put("owner", Bytes(host + "\n")); !s.ok()) return s;
    }
    return options_.use == BackupUse::kCreate ? LoadSizes("chunks") : Status();
  }

  Result<std::vector<ObjectEntry>> List(const std::string& directory) override {
    return store_.ListAll(directory + "/");
  }

  Result<bool> HasChunk(const ObjectEntry& chunk) override {
    if (Status s = KeepLease(); !s.ok()) return s;
    return IsKnown(chunk);
  }

  void ReadAhead(std::vector<ObjectEntry> files) override {
    announced_.assign(files.begin(), files.end());
    reads_.clear();
  }

  Result<std::string> Read(const ObjectEntry& file) override {
    if (Status s = KeepLease(); !s.ok()) return s;
    if (announced_.empty() || announced_[0].key != file.key) ReadAhead({file});
    while (reads_.size() < std::min(announced_.size(), kBucketRequestsInFlight))
      reads_.push_back(StartRead(announced_[reads_.size()], 0));
    auto piece = reads_.front().get();
    reads_.pop_front();
    announced_.pop_front();
    if (!piece.ok()) return piece.status();
    std::string bytes(piece->view());
    if (std::ssize(bytes) < kBucketReadBytes) return bytes;
    // Some providers ignore a range that ends beyond the object, so the rest needs its size.
    const auto listed = store_.ListAll(file.key);
    if (!listed.ok()) return listed.status();
    if (listed->empty() || listed->front().key != file.key)
      return Status(StatusCode::kUnavailable, StrCat(options_.name, "/", file.key, " has disappeared"));
    const ObjectEntry wanted{file.key, std::min(file.bytes, listed->front().bytes)};
    while (std::ssize(bytes) < wanted.bytes && !piece->empty()) {
      piece = StartRead(wanted, std::ssize(bytes)).get();
      if (!piece.ok()) return piece.status();
      bytes += piece->view();
    }
    return bytes;
  }

  Status Write(const std::string& key, std::string_view bytes) override {
    if (Status s = AwaitChanges(kBucketRequestsInFlight - 1); !s.ok()) return s;
    changes_.push_back(store_.StartPut(key, Bytes::Copy(bytes)));
    sizes_[key] = std::ssize(bytes);
    return {};
  }

  // Also proves that the files exist and that no other command can have removed them since.
  Status Sync(const std::string& directory, const std::vector<ObjectEntry>& files) override {
    if (Status s = AwaitChanges(0); !s.ok()) return s;
    if (Status s = LoadSizes(directory); !s.ok()) return s;
    for (const ObjectEntry& file : files) {
      if (!IsKnown(file))
        return {StatusCode::kUnavailable,
                StrCat(options_.name, "/", file.key, " has disappeared; run the backup again")};
    }
    return RenewLease();
  }

  Status Remove(const std::vector<std::string>& keys) override {
    if (Status s = RenewLease(); !s.ok()) return s;
    removing_ = true;
    for (const std::string& key : keys) {
      if (Status s = AwaitChanges(kBucketRequestsInFlight - 1); !s.ok()) return s;
      changes_.push_back(store_.StartDelete(key));
    }
    if (Status s = AwaitChanges(0); !s.ok()) return s;
    removing_ = false;
    return {};
  }

 private:
  BlockingObjectStore::Pending<Bytes> StartRead(const ObjectEntry& file, int64_t at) {
    return store_.StartGet(file.key, {at, std::min(file.bytes - at, kBucketReadBytes)});
  }

  bool IsKnown(const ObjectEntry& file) const {
    const auto found = sizes_.find(file.key);
    return found != sizes_.end() && found->second == file.bytes;
  }

  Status LoadSizes(const std::string& directory) {
    sizes_.clear();
    auto listed = List(directory);
    if (!listed.ok()) return listed.status();
    for (ObjectEntry& entry : *listed) sizes_.emplace(std::move(entry.key), entry.bytes);
    return {};
  }

  Status AwaitChanges(size_t pending_max) {
    while (changes_.size() > pending_max) {
      const auto done = changes_.front().get();
      changes_.pop_front();
      if (!done.ok()) return done.status();
    }
    return KeepLease();
  }

  // Lease times are compared across processes, so they are wall times. A step in either direction ends a
  // lease.
  bool IsWithin(std::string_view lease, int64_t span_ms) const {
    const int64_t taken = ParseInt<int64_t>(Split(Split(lease, '/').back(), '-')[0]).value_or(0);
    const int64_t now = env_.clock().WallMillis();
    return taken > now - span_ms && taken < now + span_ms;
  }

  Status KeepLease() { return lease_.empty() || IsWithin(lease_, kLeaseRenewalMs) ? Status() : RenewLease(); }

  Status RenewLease() {
    const std::string next = StrCat("locks/", env_.clock().WallMillis(), "-", ++renewals_, run_);
    Status taken = store_.Put(next, Bytes(env_.identity().host_name + "\n"));
    if (taken.ok()) taken = CheckLeases(next);
    if (!taken.ok()) {
      (void)store_.Delete(next);  // Even a failed upload may have stored it.
      return taken;
    }
    lease_ = next;
    return {};
  }

  // Fails if another command holds a lease or has broken ours. Otherwise removes all leases except `next`.
  Status CheckLeases(const std::string& next) {
    const auto leases = List("locks");
    if (!leases.ok()) return leases.status();
    for (const std::string& own : {lease_, next}) {
      if (!own.empty() && std::ranges::count(*leases, own, &ObjectEntry::key) == 0)
        return {StatusCode::kAlreadyExists,
                StrCat("lost the lock of ", options_.name, " to another mqstore; run the command again")};
    }
    const bool breaks = options_.take_over && next.empty();
    for (const ObjectEntry& lease : *leases) {
      if (breaks || lease.key.ends_with(run_) || !IsWithin(lease.key, kLeaseMs)) continue;
      return {StatusCode::kAlreadyExists,
              StrCat("another mqstore is using ", options_.name, "; retry when it has finished; if it was ",
                     "interrupted, wait ", kLeaseMs / 60'000, " minutes or pass --take-over")};
    }
    for (const ObjectEntry& lease : *leases) {
      if (Status s = lease.key == next ? Status() : store_.Delete(lease.key); !s.ok()) return s;
    }
    return {};
  }

  Env& env_;
  const BackupBucketOptions options_;
  const std::unique_ptr<ObjectStore> owned_;
  BlockingObjectStore store_;
  const std::string run_;  // Ends the keys of this command's leases.
  std::string lease_;      // Empty for a reader.
  int64_t renewals_ = 0;
  bool removing_ = false;
  std::map<std::string, int64_t> sizes_;  // The last listing, and the files written since.
  std::deque<BlockingObjectStore::Pending<Done>> changes_;
  std::deque<ObjectEntry> announced_;
  std::deque<BlockingObjectStore::Pending<Bytes>> reads_;  // Of the first files in announced_.
};

}  // namespace

Result<std::unique_ptr<BackupMedium>> OpenBackupBucket(Env& env, std::unique_ptr<ObjectStore> store,
                                                       BackupBucketOptions options) {
  auto bucket = std::make_unique<BackupBucket>(env, std::move(store), std::move(options));
  if (Status s = bucket->Open(); !s.ok()) return s;
  return std::unique_ptr<BackupMedium>(std::move(bucket));
}

}  // namespace orbitmq::tools
